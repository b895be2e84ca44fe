// Describes values in configuration error messages.

import { maskPasswords } from '../mask-passwords.ts';

const maxShownLength = 60;

/** Describes a value and shows it if it is a scalar: `the string "abc"`, `the number 300`, `a list`. */
function describe(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return value === '' ? 'an empty string' : `the string ${quoteTruncated(maskPasswords(value))}`;
    case 'number':
      return `the number ${value}`;
    case 'boolean':
      return `${value}`;
    default:
      return describeKind(value);
  }
}

/** Describes only the type of a value. Use it for values that may be secret or large. */
export function describeKind(value: unknown): string {
  if (value === undefined || value === null) return 'nothing';
  if (Array.isArray(value)) return 'a list';
  switch (typeof value) {
    case 'string':
      return value === '' ? 'an empty string' : 'a string';
    case 'number':
      return 'a number';
    case 'boolean':
      return 'true or false';
    default:
      return 'a map';
  }
}

/** Formats a problem message from the expected and the actual value. */
export function expectedButGot(expected: string, input: unknown, got = describe(input)): string {
  if (input === undefined) return `is required: expected ${expected}`;
  if (input === null) return `is empty: expected ${expected}`;
  return `expected ${expected}, got ${got}`;
}

function quoteTruncated(text: string): string {
  return JSON.stringify(text.length > maxShownLength ? `${text.slice(0, maxShownLength)}…` : text);
}
