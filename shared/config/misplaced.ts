// Detects a key or token that was given in place of a file path, so that error messages do not print it.

import { existsSync } from 'node:fs';
import { basename } from 'node:path';

/**
 * Describes the content that `path` appears to contain, without revealing it.
 *
 * @param path an absolute path. Bare hex is accepted, because it may be an intentional inline key.
 * @returns undefined if the value is a plausible path
 */
export function misplacedContent(path: string): string | undefined {
  if (path.includes('-----BEGIN ')) return 'PEM content';
  if (/[\r\n]/.test(path)) return 'multiple lines';
  const name = basename(path);
  if (/^eyJ[\w-]*\.[\w-]*\.[\w-]*$/.test(name)) return 'a value that looks like a token';
  const isKey = /^[0-9a-fA-F]{64}(?:[0-9a-fA-F]{64})?$/.test(name);
  if (isKey && path !== name && !existsSync(path)) return 'a value that looks like a key';
  return undefined;
}
