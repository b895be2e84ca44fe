// Reads what a mock node has installed in its directory, for the demo. The result holds no file's content and no
// setting's value, because either can be a secret.

import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { credentialFilesOf } from '../../../shared/agent/state/credential-files.ts';
import { manifestPath, settingsFile } from '../../../shared/agent/state/layout.ts';
import { decodeManifest } from '../../../shared/agent/state/manifest.ts';
import { parseSettings } from '../../../shared/agent/state/settings.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import type { CredentialKind } from '../../../shared/model/installation.ts';
import { helperFilesFolder, isHelperFile } from '../platform/helper-files.ts';

export interface InstalledFile {
  /** The path on the simulated machine. A relative path is in the agent's own directory. */
  readonly path: string;
  /** Set if the file is a token or a certificate. */
  readonly credential?: CredentialKind | undefined;
  /** Set for a valid X.509 certificate. */
  readonly certificate?: { readonly subject: string; readonly expiresAt: Date } | undefined;
  /** Set for the file of settings. */
  readonly settingNames?: readonly string[] | undefined;
}

/** Returns the files of the node's configuration. @throws if its manifest or one of those files cannot be read */
export async function readInstalledFiles(nodeDirectory: string): Promise<InstalledFile[]> {
  const { configuration } = decodeManifest(await readFile(manifestPath(nodeDirectory), 'utf8'));
  const installed: InstalledFile[] = [];
  for (const file of configuration?.files ?? []) {
    const read = () => readFile(join(nodeDirectory, file.path), 'utf8');
    const credential = credentialFilesOf(configuration).find(({ path }) => path === file.path)?.kind;
    const isX509 = credential === 'TLS_CERTIFICATE' || credential === 'HELPER_CERTIFICATE';
    installed.push({
      path: isHelperFile(file) ? file.path.slice(helperFilesFolder.length) : file.path,
      credential,
      certificate: isX509 ? parseCertificate(await read()) : undefined,
      settingNames: file.path === settingsFile ? [...parseSettings(await read()).keys()] : undefined,
    });
  }
  return installed;
}

/** A helper can supply any text as a certificate. */
function parseCertificate(pem: string): InstalledFile['certificate'] {
  const certificate = ignoreErrors(() => new X509Certificate(pem));
  if (certificate === undefined) return undefined;
  // Node.js returns undefined for an empty subject.
  const subject = (certificate.subject ?? '').replaceAll('\n', ', ');
  return { subject, expiresAt: new Date(certificate.validTo) };
}
