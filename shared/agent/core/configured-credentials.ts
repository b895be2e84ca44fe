// Determines which credentials a configuration has: those that Configure delivers, and those that stay on the node.

import { hash } from 'node:crypto';
import { credentialFilesOf, inferCredentialFiles, pathsOfCredential } from '../state/credential-files.js';
import type { FileContent } from '../state/files.js';
import type { CommittedConfiguration, CredentialFile } from '../state/node-state.js';
import type { Configuration } from './configuration.js';
import type { Platform } from './platform.js';
import { RefusedError } from './refusal.js';

/**
 * Returns the delivered credentials with their installed paths, or undefined if the provisioner lists none.
 *
 * @param planned the result of `Platform.planFiles`
 * @throws RefusedError if the call lacks a listed credential
 */
export function sentCredentials(
  { credentials, files, tlsKey }: Configuration,
  planned: readonly FileContent[],
): CredentialFile[] | undefined {
  const helperFiles = planned.slice(planned.length - files.length - (tlsKey ? 1 : 0));
  return credentials?.sent.map(({ kind, path, terms }) => {
    const file =
      path === ''
        ? inferCredentialFiles(planned).find((each) => each.kind === kind)
        : helperFiles[files.findIndex((each) => each.path === path)];
    if (file !== undefined) return { kind, path: file.path, terms, issuedAt: credentials.sentAt };
    const violations = [{ field: 'credentials.sent', description: `the request has no file for ${kind}` }];
    throw new RefusedError({ reason: 'ARGUMENT_INVALID', violations });
  });
}

/** Returns the installed credentials that an update keeps, or that a renewal does not replace. */
export function stayingCredentials(
  { credentials }: Configuration,
  installed: CommittedConfiguration,
  isRenewal: boolean,
): CredentialFile[] {
  if (credentials === undefined) return [];
  return credentialFilesOf(installed)
    .filter(({ kind }) => !credentials.sent.some((each) => each.kind === kind))
    .filter(({ path }) => isRenewal || credentials.keptPaths.includes(path));
}

/**
 * Reads the files of the certificates that an update keeps. The update installs them like any other unchanged file, so
 * no hook runs for them.
 *
 * @throws RefusedError KEY_CHANGED if one is not as it was delivered
 */
export async function readKeptFiles(
  { credentials }: Configuration,
  installed: CommittedConfiguration,
  platform: Pick<Platform, 'readCredentialFile'>,
): Promise<FileContent[]> {
  const refuse = (path: string) =>
    new RefusedError({ reason: 'KEY_CHANGED', message: `credentials.kept_paths: ${path} is not intact` });
  const kept: FileContent[] = [];
  for (const keptPath of credentials?.keptPaths ?? []) {
    const credential = credentialFilesOf(installed).find(({ path }) => path === keptPath);
    if (credential === undefined) throw refuse(keptPath);
    for (const path of pathsOfCredential(credential)) {
      const file = installed.files.find((each) => each.path === path);
      const content = (await platform.readCredentialFile(path)) ?? '';
      if (file?.sha256 !== hash('sha256', content)) throw refuse(path);
      kept.push({ ...file, content });
    }
  }
  return kept;
}
