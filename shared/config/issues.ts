// Converts zod issues to configuration problems, and provides default messages for plain zod types.

import type * as z from 'zod';
import type { Problem } from '../config-error.ts';
import { expectedButGot } from './describe.ts';
import { suggestion } from './nearest.ts';

type Issue = z.core.$ZodIssue;

const typeNames: Readonly<Record<string, string>> = {
  string: 'a string',
  number: 'a number',
  int: 'a whole number',
  boolean: 'true or false',
  array: 'a list',
  object: 'a map of settings',
  record: 'a map',
  undefined: 'nothing',
};

/** The zod error map for fields that do not define their own message. */
export function defaultIssueMessage(issue: z.core.$ZodRawIssue): string | undefined {
  const { input } = issue;
  switch (issue.code) {
    case 'invalid_type':
      return expectedButGot(typeName(issue.expected), input) + typeHint(issue.expected, input);
    case 'too_small':
      return expectedButGot(
        describeBound('at least', 'more than', issue.minimum, issue.inclusive, issue.origin),
        input,
      );
    case 'too_big':
      return expectedButGot(
        describeBound('at most', 'less than', issue.maximum, issue.inclusive, issue.origin),
        input,
      );
    case 'invalid_value': {
      const values = issue.values.map(String);
      const hint = typeof input === 'string' ? suggestion(input, values) : '';
      return (
        expectedButGot(values.length === 1 ? `${values[0]}` : `one of ${values.join(', ')}`, input) + hint
      );
    }
    case 'invalid_union':
      return expectedButGot(describeAlternatives(issue.errors), input);
    case 'not_multiple_of':
      return expectedButGot(`a multiple of ${issue.divisor}`, input);
    default:
      return undefined;
  }
}

/** Converts an issue to problems with dotted paths. Skips unknown keys, which unknown-keys.ts reports. */
export function problemsOf(issue: Issue, prefix: readonly PropertyKey[] = []): Problem[] {
  const path = [...prefix, ...issue.path];
  switch (issue.code) {
    case 'unrecognized_keys':
      return [];
    case 'invalid_union': {
      // If a branch matched the outer type and failed on a nested value, its issues are the most specific.
      const matchingBranch = issue.errors.find((branch) => branch.some((inner) => inner.path.length > 0));
      if (matchingBranch !== undefined) return matchingBranch.flatMap((inner) => problemsOf(inner, path));
      return [{ path: dotted(path), message: issue.message }];
    }
    default:
      return [{ path: dotted(path), message: issue.message }];
  }
}

/** Formats `['targets', 1, 'host']` as `targets[1].host`. */
export function dotted(path: readonly PropertyKey[]): string {
  return path.reduce<string>((text, part) => {
    if (typeof part === 'number') return `${text}[${part}]`;
    return text === '' ? String(part) : `${text}.${String(part)}`;
  }, '');
}

/** Returns the words for a zod type, such as `a list`. */
export function typeName(expected: string): string {
  return typeNames[expected] ?? expected;
}

function typeHint(expected: string, input: unknown): string {
  if (typeof input !== 'string') return '';
  switch (expected) {
    case 'boolean':
      return /^(true|false|yes|no|on|off)$/i.test(input) ? ' (write true or false, without quotes)' : '';
    case 'number':
    case 'int':
      return /^-?\d+(\.\d+)?$/.test(input) ? ' (write it without quotes)' : '';
    default:
      return '';
  }
}

function describeBound(
  inclusiveWords: string,
  exclusiveWords: string,
  limit: number | bigint,
  inclusive: boolean | undefined,
  origin: string,
): string {
  const words = `${inclusive === false ? exclusiveWords : inclusiveWords} ${limit}`;
  switch (origin) {
    case 'string':
      return `a string of ${words} ${limit === 1 ? 'character' : 'characters'}`;
    case 'array':
      return `a list of ${words} ${limit === 1 ? 'entry' : 'entries'}`;
    default:
      return words;
  }
}

function describeAlternatives(branches: readonly (readonly Issue[])[]): string {
  const names = branches
    .flat()
    .map((issue) => (issue.code === 'invalid_type' ? typeName(issue.expected) : ''));
  const known = [...new Set(names.filter((name) => name !== ''))];
  return known.length === 0 ? 'another value' : known.join(' or ');
}
