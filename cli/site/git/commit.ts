// Reads the subject and the author of a commit.

import { clip } from '../../../shared/text.ts';
import { type Git, GitError } from './run.ts';

/** The texts can contain control characters. */
export interface CommitDescription {
  readonly subject?: string | undefined;
  readonly author?: string | undefined;
}

/** Holds the 200 characters that the provisioner keeps, in any script. */
const maxBytes = 1_000;

/** Returns nothing if git fails, because a change needs no description. @param hash the full hash */
export function describeCommit(git: Git, hash: string): CommitDescription {
  const format = ['--no-show-signature', '--encoding=UTF-8', '--format=%an%x00%s%x00'];
  try {
    const [author, subject] = git
      .list(['log', '-1', ...format, hash, '--'])
      .map((text) => clip(text, maxBytes));
    return { subject: subject || undefined, author: author || undefined };
  } catch (error) {
    if (!(error instanceof GitError)) throw error;
    return {};
  }
}
