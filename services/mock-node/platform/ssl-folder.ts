// Resolves ssl_dir for a mock node. The node's directory acts as its root directory, so no path can lead outside
// it.

import { basename, posix } from 'node:path';
import type { SslFolder } from '../../../shared/agent/core/platform.ts';
import {
  caName,
  certificateName,
  configurationEntries,
  csrFile,
  privateKeyName,
  seedFile,
  serverTokenFile,
  settingsFile,
  sslFolder,
} from '../../../shared/agent/state/layout.ts';
import { helperFilesFolder } from './helper-files.ts';

const maxPathLength = 1024;
const maxNameBytes = 255;

/** Top-level names that the agent uses for other purposes. */
const reservedNames = new Set<string>([
  'state',
  helperFilesFolder,
  settingsFile,
  serverTokenFile,
  seedFile,
  ...configurationEntries.filter((entry) => entry !== sslFolder),
]);

/** The files of an SSL folder. No path component may have one of these names. */
const fileNames = new Set<string>([privateKeyName, certificateName, caName, basename(csrFile)]);

/**
 * @param sslDir from Configure: empty for the default, a path inside the node's directory, or a path on the
 *   simulated machine
 * @param nodeDirectory absolute path of the node's directory
 */
export function findSslFolder(sslDir: string, nodeDirectory: string): SslFolder {
  if (sslDir === '') return { ok: true, folder: sslFolder };
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the purpose is to find them
  if (/[\u0000-\u001f\u007f]/.test(sslDir)) return refused('a control character is not allowed');
  const path = posix.resolve('/', sslDir);
  const within = path === nodeDirectory || path.startsWith(`${nodeDirectory}/`);
  const folder = path.slice(within ? nodeDirectory.length + 1 : 1);
  const names = folder.split('/');
  if (folder.length > maxPathLength || names.some((name) => Buffer.byteLength(name) > maxNameBytes)) {
    return refused('is too long');
  }
  if (reservedNames.has(names[0] ?? '') || names.some((name) => fileNames.has(name)))
    return refused('conflicts with the files of the agent');
  return { ok: true, folder };
}

function refused(problem: string): SslFolder {
  return { ok: false, problem };
}
