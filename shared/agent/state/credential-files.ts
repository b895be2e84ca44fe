// Identifies the credentials among the files of a configuration.

import { basename, dirname, join } from 'node:path';
import type { CredentialKind } from '../../model/installation.ts';
import { certificateName, privateKeyName, seedFile, serverTokenFile } from './layout.ts';
import type { CommittedConfiguration, CredentialFile } from './node-state.ts';

/** The files beside each kind of credential that it needs. The SSH host key belongs to the machine. */
const companions: Readonly<Record<CredentialKind, readonly string[]>> = {
  SERVER_TOKEN: [seedFile],
  TLS_CERTIFICATE: ['key.pem', 'ca.pem'],
  SSH_HOST_CERTIFICATE: [],
  HELPER_CERTIFICATE: [privateKeyName],
};

/** Returns the paths of the credential, its key and its CAs, as far as it has them. A combined file occurs twice. */
export function pathsOfCredential({ kind, path, named }: CredentialFile): string[] {
  if (named) return [path, named.keyPath].concat(named.caPath || []);
  return [path, ...companions[kind].map((name) => join(dirname(path), name))];
}

/** Returns the name of the host key that an SSH certificate is for. */
export function hostKeyNameOf({ path }: CredentialFile): string {
  return basename(path, '-cert.pub');
}

export function credentialFilesOf(
  configuration: CommittedConfiguration | undefined,
): readonly CredentialFile[] {
  const { credentialFiles, files = [], credentials: times } = configuration ?? {};
  return (
    credentialFiles ?? inferCredentialFiles(files).map((file) => ({ ...file, issuedAt: times?.issuedAt }))
  );
}

/**
 * Finds the credentials by their names and order, for a stored manifest that does not list them. Standard files come first,
 * and issued certificates last.
 */
export function inferCredentialFiles(files: readonly { readonly path: string }[]): CredentialFile[] {
  const paths = files.map(({ path }) => path);
  const named = (name: string) => paths.find((path) => basename(path) === name);
  const key = basename(paths.at(-1) ?? '') === 'key.pem' ? paths.pop() : undefined;
  const ssh = /(?:^|\/)ssh_host_\w+_key-cert\.pub$/.test(paths.at(-1) ?? '') ? paths.pop() : undefined;
  const [tls, ca] = ['cert.pem', 'ca.pem'].map((name) => key && join(dirname(key), name));
  const found = [
    ['SERVER_TOKEN', named(serverTokenFile)],
    ['TLS_CERTIFICATE', paths.at(-2) === tls && paths.at(-1) === ca ? tls : undefined],
    ['SSH_HOST_CERTIFICATE', ssh],
    ['HELPER_CERTIFICATE', named(certificateName)],
  ] as const;
  return found.flatMap(([kind, path]) => (path === undefined ? [] : { kind, path }));
}
