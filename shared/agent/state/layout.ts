// The layout of a node's directory:
//
//   server.conf, server.jwt, policies/, opa/, ssl/   the installed configuration
//   server.seed                                      the node's ed25519 key, as a hex seed
//   ssl/private.pem, ssl/csr.pem                     the key that the node generated, and its CSR
//   state/manifest.json                              the persistent state (node-state.ts)
//   state/staging-N/                                 a configuration that is not installed yet; its files are
//                                                    named 0, 1, ... in manifest order
//   state/staging-NAME                               a key before it is renamed into place
//
// Configuration files are replaced only when the node starts. The node's own keys are not part of any
// configuration and outlive it. The presence of ssl/csr.pem marks ssl/private.pem as the node's own key, so
// the CSR is removed before a configuration installs a different key there.

import { basename, join } from 'node:path';

/** The entries that are replaced or removed with a configuration, except for the node's own CSR key. */
export const configurationEntries = ['server.conf', 'server.jwt', 'policies', 'opa', 'ssl'] as const;

export const settingsFile = 'server.conf';
export const serverTokenFile = 'server.jwt';
export const seedFile = 'server.seed';

/** The default folder for the key and certificates. */
export const sslFolder = 'ssl';

/** File names in the SSL folder. */
export const privateKeyName = 'private.pem';
export const certificateName = 'certificate.pem';
export const caName = 'ca.pem';

export const csrKeyFile = `${sslFolder}/${privateKeyName}`;
export const csrFile = `${sslFolder}/csr.pem`;

export const stagingPrefix = 'staging-';

export function stateDirectory(nodeDirectory: string): string {
  return join(nodeDirectory, 'state');
}

export function manifestPath(nodeDirectory: string): string {
  return join(stateDirectory(nodeDirectory), 'manifest.json');
}

/** @param staging the name of the staging folder, as recorded in the manifest */
export function stagingDirectory(nodeDirectory: string, staging: string): string {
  return join(stateDirectory(nodeDirectory), staging);
}

/** @param index the file's position in the manifest */
export function stagedPath(nodeDirectory: string, staging: string, index: number): string {
  return join(stagingDirectory(nodeDirectory, staging), String(index));
}

/** @param path the key's path, relative to the node's directory */
export function stagedKeyPath(nodeDirectory: string, path: string): string {
  return join(stateDirectory(nodeDirectory), `${stagingPrefix}${basename(path)}`);
}
