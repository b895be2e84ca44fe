// Defines and validates the release that UpdateRelease requests.

import type { Violation } from './refusal.ts';

export interface Release {
  /** The address of the repository to install from. */
  readonly repository: string;
  readonly version: string;
}

/** Discovery rejects reports with a longer version. */
const maxVersionLength = 128;
const maxRepositoryLength = 2_048;

/** Validates the arguments of UpdateRelease. */
export function checkRelease({ repository, version }: Release): Violation[] {
  const fields = [
    ['repository', findTextProblem(repository, maxRepositoryLength)],
    ['version', findVersionProblem(version)],
  ] as const;
  return fields.flatMap(([field, description]) =>
    description === undefined ? [] : [{ field, description }],
  );
}

/** Returns the reason that a version is invalid, or undefined if it is valid. */
export function findVersionProblem(version: string): string | undefined {
  return findTextProblem(version, maxVersionLength);
}

function findTextProblem(text: string, maxLength: number): string | undefined {
  if (text === '') return 'is empty';
  if (text.length > maxLength) return `is longer than ${maxLength} characters`;
  return /\p{Cc}/u.test(text) ? 'a line break or another control character is not allowed' : undefined;
}
