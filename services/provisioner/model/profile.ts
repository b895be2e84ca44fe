// Defines the error and the reply of a profile, which answers in place of the helper.

import { describeMissingFacts } from '../../../shared/model/missing-facts.ts';
import type { HelperReply } from './helper.ts';

export type ProfileFailureReason = 'PROFILE_FAILED' | 'SECRET_MISSING';

interface ProfileErrorOptions extends ErrorOptions {
  readonly detail?: string;
  readonly reason?: ProfileFailureReason;
}

/** A profile cannot produce a reply for one node. The message starts with a file and line, if there is one. */
export class ProfileError extends Error {
  override readonly name = 'ProfileError';
  readonly reason: ProfileFailureReason;
  /** The message for a user who can read the files. It may name a word of a template, so it must not be logged. */
  readonly #detail: string | undefined;

  constructor(message: string, options: ProfileErrorOptions = {}) {
    super(message, options);
    this.reason = options.reason ?? 'PROFILE_FAILED';
    this.#detail = options.detail;
  }

  get detail(): string {
    return this.#detail ?? this.message;
  }
}

/** A template has read a fact that the agent failed to collect. */
export class MissingFactError extends ProfileError {
  constructor(path: string) {
    super(describeMissingFacts([path]));
  }
}

/** A reply that was produced without the helper. */
export interface ProfileReply extends HelperReply {
  /** `name` is empty if no profile matched. `revision` is that of the profile set. */
  readonly profile: { readonly name: string; readonly revision: string };
}
