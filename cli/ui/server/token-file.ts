// Reads the token with which users sign in to the dashboard.

import { messageOf } from '../../../shared/errors.ts';
import { maxFileBytes, readTextFile, TextFileError } from '../../../shared/files/text-file.ts';
import { UsageError } from '../../command-error.ts';
import { HttpError } from './http.ts';

/**
 * The fewest characters of the dashboard's token.
 * @limit commands Exit code 2 at the start, or HTTP 503 if the file changes later.
 */
const minLength = 16;
/**
 * The most characters of the dashboard's token.
 * @limit commands Exit code 2 at the start, or HTTP 503 if the file changes later.
 */
const maxLength = 1024;

/**
 * Returns a function that reads the file on each call, so that a new token takes effect at once. It throws HttpError
 * 503 while the file is unusable, because removing the file must not leave the old token valid.
 *
 * @throws UsageError if the file is unusable now
 */
export function openTokenFile(path: string, warn: (message: string) => void): () => string {
  readToken(path);
  let isUsable = true;
  return () => {
    try {
      const token = readToken(path);
      isUsable = true;
      return token;
    } catch (error) {
      if (isUsable) warn(`${messageOf(error)}; refusing all users until the file is corrected`);
      isUsable = false;
      throw new HttpError(503, 'the token file is unusable; see the output of slipway ui');
    }
  };
}

function readToken(path: string): string {
  const invalid = (why: string) =>
    new UsageError(`--token-file ${path} ${why}; create a token with "openssl rand -hex 32"`);
  let token: string;
  try {
    token = readTextFile(path, maxFileBytes.credential, { regularOnly: true, strictEncoding: true }).trim();
  } catch (cause) {
    if (cause instanceof TextFileError) throw invalid(cause.message);
    throw new UsageError(`cannot read --token-file ${path}: ${messageOf(cause)}`, { cause });
  }
  if (token === '') throw invalid('is empty');
  if (/\p{Cc}/u.test(token)) throw invalid('must have one line, without control characters');
  if (token.length < minLength || token.length > maxLength)
    throw invalid(`has ${token.length} characters, but needs ${minLength} to ${maxLength}`);
  return token;
}
