// Determines which of a configuration's files are credentials, delivered or staying on the node, and which hold secrets.

import { hash } from 'node:crypto';
import { basename } from 'node:path';
import { privateFiles } from '../../model/node-files.ts';
import { credentialFilesOf, inferCredentialFiles, pathsOfCredential } from '../state/credential-files.ts';
import type { FileContent } from '../state/files.ts';
import { privateKeyName, settingsFile } from '../state/layout.ts';
import type { CommittedConfiguration, CredentialFile } from '../state/node-state.ts';
import { type Configuration, tlsKeysOf } from './configuration.ts';
import type { Platform } from './platform.ts';
import { RefusedError } from './refusal.ts';

/**
 * Returns the delivered credentials with their installed paths, or undefined if the provisioner lists none.
 *
 * @param planned the result of `Platform.planFiles`
 * @throws RefusedError if the call lacks a listed credential
 */
export function sentCredentials(
  configuration: Configuration,
  planned: readonly FileContent[],
): CredentialFile[] | undefined {
  const { credentials } = configuration;
  return credentials?.sent.map(({ kind, path, terms, named }) => {
    const locate = (requested: string) => {
      const found =
        requested === ''
          ? inferCredentialFiles(planned).find((each) => each.kind === kind)?.path
          : plannedPath(configuration, planned, requested);
      if (found !== undefined) return found;
      const violations = [{ field: 'credentials.sent', description: `the request has no file for ${kind}` }];
      throw new RefusedError({ reason: 'ARGUMENT_INVALID', violations });
    };
    return {
      ...{ kind, path: locate(path), terms, issuedAt: credentials.sentAt },
      ...(named && {
        named: { ...named, keyPath: locate(named.keyPath), caPath: named.caPath && locate(named.caPath) },
      }),
    };
  });
}

/** Returns the installed paths of the files that hold a secret, or undefined if there is none. */
export function secretPaths(
  configuration: Configuration,
  planned: readonly FileContent[],
): string[] | undefined {
  const { secrets, keyPem } = configuration;
  const standard = secrets?.standardFiles ? [settingsFile, keyPem && privateKeyName] : [];
  // The requested files come last, and can have the same names.
  const others = planned.slice(
    0,
    planned.length - configuration.files.length - tlsKeysOf(configuration).length,
  );
  const paths = [
    ...(secrets?.paths ?? []).flatMap((path) => plannedPath(configuration, planned, path) ?? []),
    ...standard.flatMap((name) => others.find(({ path }) => basename(path) === name)?.path ?? []),
  ];
  return paths.length > 0 ? [...new Set(paths)] : undefined;
}

/** Returns the installed paths of a helper's files that others cannot read, or undefined if there is none. */
export function privatePaths(
  configuration: Configuration,
  planned: readonly FileContent[],
): string[] | undefined {
  const { files, directories, resetAttributes } = configuration;
  // Only a helper's configuration leaves out `resetAttributes`.
  if (resetAttributes) return undefined;
  const paths = [
    ...privateFiles(files, directories).flatMap(
      ({ path }) => plannedPath(configuration, planned, path) ?? [],
    ),
    ...planned.filter(({ staysPrivate }) => staysPrivate).map(({ path }) => path),
  ];
  return paths.length > 0 ? [...new Set(paths)] : undefined;
}

function plannedPath(
  configuration: Configuration,
  planned: readonly FileContent[],
  path: string,
): string | undefined {
  const requested = configuration.files.concat(tlsKeysOf(configuration));
  const index = requested.findIndex((each) => each.path === path);
  return index === -1 ? undefined : planned.at(index - requested.length)?.path;
}

/** Returns the installed credentials that an update keeps, or that a renewal does not replace. */
export function stayingCredentials(
  { credentials }: Configuration,
  installed: CommittedConfiguration,
  isRenewal: boolean,
): CredentialFile[] {
  if (credentials === undefined) return [];
  return credentialFilesOf(installed)
    .filter(
      ({ kind, named }) =>
        !credentials.sent.some((each) => each.kind === kind && each.named?.name === named?.name),
    )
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
    for (const path of new Set(pathsOfCredential(credential))) {
      const file = installed.files.find((each) => each.path === path);
      const content = (await platform.readCredentialFile(path)) ?? '';
      if (file?.sha256 !== hash('sha256', content)) throw refuse(path);
      kept.push({ ...file, content });
    }
  }
  return kept;
}
