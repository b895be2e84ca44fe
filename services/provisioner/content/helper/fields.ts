// Reads typed values from a JSON tree. Each error names the key's path, the expected type and the actual value.

import type { JsonValue } from './json.ts';

/** A value is invalid. The message starts with the path of its key. */
export class FieldError extends Error {
  override readonly name = 'FieldError';
}

/** A value with its key path, for error messages. */
export interface Field {
  readonly path: string;
  readonly value: JsonValue;
}

/**
 * Indexes the members of an object with a fixed set of keys by lower-case key. The last duplicate wins, and null values
 * are skipped.
 */
export function fixedKeys(
  path: string,
  members: readonly { key: string; value: JsonValue }[],
): Map<string, Field> {
  const fields = new Map<string, Field>();
  for (const { key, value } of members) {
    if (value.type === 'null') continue;
    fields.set(key.toLowerCase(), { path: pathOf(path, key), value });
  }
  return fields;
}

/** Reads an object with a fixed set of keys. Returns undefined if the field is absent. */
export function objectField(field: Field | undefined): Map<string, Field> | undefined {
  if (field === undefined) return undefined;
  if (field.value.type !== 'object') throw mismatch(field, 'an object');
  return fixedKeys(field.path, field.value.members);
}

/** @throws FieldError if the value is not a string */
export function stringField(field: Field | undefined): string | undefined {
  if (field === undefined) return undefined;
  if (field.value.type !== 'string') throw mismatch(field, 'a string');
  return field.value.value;
}

/** @throws FieldError if the value is not a boolean */
export function booleanField(field: Field | undefined): boolean | undefined {
  if (field === undefined) return undefined;
  if (field.value.type !== 'boolean') throw mismatch(field, 'true or false', 'quote');
  return field.value.value;
}

/** @throws FieldError if the value is neither a finite number nor a string that contains one */
export function numberField(field: Field | undefined): number | undefined {
  if (field === undefined) return undefined;
  const { value } = field;
  const text = value.type === 'number' ? value.text : value.type === 'string' ? value.value : '';
  const number = numberPattern.test(text) ? Number(text) : Number.NaN;
  if (!Number.isFinite(number)) throw mismatch(field, 'a number', 'quote');
  return number;
}

const numberPattern = /^-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?$/;

/** @throws FieldError if the value is not an array of strings */
export function stringsField(field: Field | undefined): string[] | undefined {
  if (field === undefined) return undefined;
  if (field.value.type !== 'array') throw mismatch(field, 'an array of strings');
  return field.value.items.map((item, index) => {
    if (item.type === 'string') return item.value;
    throw mismatch({ path: `${field.path}[${index}]`, value: item }, 'a string');
  });
}

/**
 * Reads an object of strings. Keys are case-sensitive, and null becomes an empty string.
 *
 * @throws FieldError if the value is not an object of strings
 */
export function stringMapField(field: Field | undefined): Map<string, string> {
  const strings = new Map<string, string>();
  if (field === undefined) return strings;
  if (field.value.type !== 'object') throw mismatch(field, 'an object of strings');
  for (const { key, value } of field.value.members) {
    if (value.type === 'string') strings.set(key, value.value);
    else if (value.type === 'null') strings.set(key, '');
    else throw mismatch({ path: pathOf(field.path, key), value }, 'a string');
  }
  return strings;
}

/**
 * Creates the error for a value of the wrong type.
 *
 * @param strings 'quote' includes a short string value in the message. Omit it if the value could be a secret.
 */
export function mismatch({ path, value }: Field, expected: string, strings?: 'quote'): FieldError {
  const got = describe(value, strings === 'quote' ? maxQuotedLength : 0);
  return new FieldError(`${path === '' ? 'output' : path}: expected ${expected}, got ${got}`);
}

const maxQuotedLength = 20;

function describe(value: JsonValue, quote: number): string {
  switch (value.type) {
    case 'object':
      return 'an object';
    case 'array':
      return 'an array';
    case 'string':
      if (value.value === '') return 'an empty string';
      return value.value.length <= quote ? `the string ${JSON.stringify(value.value)}` : 'a string';
    case 'number':
      return `the number ${shorten(value.text, 40)}`;
    case 'boolean':
      return String(value.value);
    case 'null':
      return 'null';
  }
}

/** Appends a key to a path, for error messages. */
export function pathOf(path: string, key: string): string {
  // Quote unusual keys, so that an empty key is visible and a newline cannot split the message.
  const shown = /^[\w.:/@-]+$/.test(key) ? shorten(key, 100) : JSON.stringify(shorten(key, 100));
  return path === '' ? shown : `${path}.${shown}`;
}

function shorten(text: string, length: number): string {
  return text.length > length ? `${text.slice(0, length)}…` : text;
}
