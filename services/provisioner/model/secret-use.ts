// Decides which parts of a configuration count as files with secrets.

import { posix } from 'node:path';
import { isWithin } from '../../../shared/model/file-rules.ts';
import type { NodeFile, SecretUse } from '../../../shared/model/node-files.ts';
import type { HelperReply } from './helper.ts';

const othersMayRead = 0o004;
const othersMayEnter = 0o001;

/**
 * Returns undefined if the reply has no secrets. A helper does not mark its secrets, so its settings count, and so does each
 * file that others cannot read. The agent adds the files that keep such a mode from the existing file.
 */
export function secretUseOf(reply: HelperReply): SecretUse | undefined {
  if (reply.profile !== undefined) return reply.secrets;
  const closed = reply.directories
    .filter(({ mode }) => denies(mode, othersMayEnter))
    .map(({ path }) => posix.join(path, '.'));
  const isPrivate = ({ path, mode }: NodeFile) =>
    denies(mode, othersMayRead) || closed.some((directory) => isWithin(posix.normalize(path), directory));
  const paths = reply.files.filter(isPrivate).map(({ path }) => path);
  const standardFiles = reply.configuration.size > 0;
  return paths.length > 0 || standardFiles ? { paths, standardFiles } : undefined;
}

function denies(mode: number | undefined, permission: number): boolean {
  return mode !== undefined && (mode & permission) === 0;
}
