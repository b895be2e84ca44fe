// Commander parsers for labels, numbers and durations.

import { InvalidArgumentError } from 'commander';
import { DurationError, durationMs } from '../../shared/config/durations.ts';
import { secretNamePattern, secretNameRule } from '../../shared/model/secret-name.ts';

/** Parses NAME=VALUE. Repeated options accumulate. */
export function collectLabel(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const equals = text.indexOf('=');
  if (equals < 1) throw new InvalidArgumentError('Expected NAME=VALUE.');
  return { ...before, [text.slice(0, equals)]: text.slice(equals + 1) };
}

/** Returns a parser for a whole number from `min` to `max`. */
export function wholeNumberParser(min: number, max: number): (text: string) => number {
  return (text) => {
    const number = /^\d+$/.test(text) ? Number(text) : Number.NaN;
    if (number >= min && number <= max) return number;
    throw new InvalidArgumentError(`Expected a whole number from ${min} to ${max}.`);
  };
}

/** Parses a duration, which may be zero, and returns milliseconds. */
export function parseSpan(text: string): number {
  try {
    return durationMs(text);
  } catch (error) {
    if (!(error instanceof DurationError)) throw error;
    throw new InvalidArgumentError(`${error.message}.`);
  }
}

/** Parses a duration greater than zero, and returns milliseconds. */
export function parseTimeout(text: string): number {
  const ms = parseSpan(text);
  if (ms > 0) return ms;
  throw new InvalidArgumentError('Expected a duration greater than zero.');
}

export function parseSecretName(text: string, before: string | undefined): string {
  if (before !== undefined) throw new InvalidArgumentError('Only one secret is allowed.');
  if (!secretNamePattern.test(text)) throw new InvalidArgumentError(`Expected ${secretNameRule}.`);
  return text;
}
