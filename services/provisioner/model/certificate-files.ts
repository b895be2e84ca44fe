// Lays out issued certificates as the files that a node installs.

import { posix } from 'node:path';
import type { NodeFile } from '../../../shared/model/node-files.js';
import { hostKeyNames } from '../../../shared/trust/ssh.js';
import type {
  CertificateRequest,
  SshCertificateRequest,
  TlsCertificateRequest,
} from './certificate-request.js';

/** Returns cert.pem and ca.pem. */
export function tlsFiles(request: TlsCertificateRequest, certificatePem: string, caPem: string): NodeFile[] {
  return [file(request, 'cert.pem', certificatePem, 0o644), file(request, 'ca.pem', caPem, 0o644)];
}

/** Returns key.pem with the public key as its content, which the node replaces with the private key. */
export function tlsKeyFile(request: TlsCertificateRequest, publicKeyPem: string): NodeFile {
  return file(request, 'key.pem', publicKeyPem, request.group === '' ? 0o600 : 0o640);
}

/** Returns the certificate under the name that ssh-keygen gives it. */
export function sshFile({ directory }: SshCertificateRequest, keyType: string, line: string): NodeFile {
  const name = hostKeyNames.find((each) => keyType.includes(each.split('_')[2] ?? ''));
  return file({ directory, owner: '', group: '' }, `${name}-cert.pub`, line, 0o644);
}

/** Returns the files of a request without their content, for checks before anything is signed. */
export function plannedFiles({ tls, ssh }: CertificateRequest = {}): NodeFile[] {
  return [
    ...(tls ? [...tlsFiles(tls, '', ''), tlsKeyFile(tls, '')] : []),
    ...(ssh ? [sshFile(ssh, 'ssh-ed25519', '')] : []),
  ];
}

function file(
  { directory, owner, group }: Pick<TlsCertificateRequest, 'directory' | 'owner' | 'group'>,
  name: string,
  text: string,
  mode: number,
): NodeFile {
  return { path: posix.join(directory, name), content: Buffer.from(text), mode, owner, group };
}
