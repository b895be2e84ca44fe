// Lays out issued certificates as the files that a node installs.

import { posix } from 'node:path';
import type { NodeFile } from '../../../shared/model/node-files.ts';
import { hostKeyNames } from '../../../shared/trust/ssh.ts';
import {
  type CertificatePaths,
  type CertificateRequest,
  type SshCertificateRequest,
  type TlsCertificateRequest,
  tlsRequestsOf,
} from './certificate-request.ts';

export const defaultFileNames: CertificatePaths = { certificate: 'cert.pem', key: 'key.pem', ca: 'ca.pem' };

export function tlsPathsOf({ directory, paths }: TlsCertificateRequest): CertificatePaths {
  const pathOf = (part: keyof CertificatePaths) => posix.join(directory, defaultFileNames[part]);
  return paths ?? { certificate: pathOf('certificate'), key: pathOf('key'), ca: pathOf('ca') };
}

/** Returns the files that hold no key. */
export function tlsFiles(request: TlsCertificateRequest, certificatePem: string, caPem: string): NodeFile[] {
  const { certificate, key, ca } = tlsPathsOf(request);
  return [
    ...(certificate === key ? [] : [file(request, certificate, certificatePem, 0o644)]),
    ...(ca === '' ? [] : [file(request, ca, caPem, 0o644)]),
  ];
}

/** Returns the key file or the combined file. It ends with the public key, which the node replaces with the private key. */
export function tlsKeyFile(
  request: TlsCertificateRequest,
  publicKeyPem: string,
  certificatePem = '',
): NodeFile {
  const { certificate, key } = tlsPathsOf(request);
  const text = certificate === key ? certificatePem + publicKeyPem : publicKeyPem;
  return file(request, key, text, request.group === '' ? 0o600 : 0o640);
}

/** Returns the certificate under the name that ssh-keygen gives it. */
export function sshFile({ directory }: SshCertificateRequest, keyType: string, line: string): NodeFile {
  const name = hostKeyNames.find((each) => keyType.includes(each.split('_')[2] ?? ''));
  return file({ owner: '', group: '' }, posix.join(directory, `${name}-cert.pub`), line, 0o644);
}

/** Returns the files of a request without their content, for checks before anything is signed. */
export function plannedFiles(request: CertificateRequest = {}): NodeFile[] {
  const { ssh } = request;
  return [
    ...tlsRequestsOf(request).flatMap((tls) => [...tlsFiles(tls, '', ''), tlsKeyFile(tls, '')]),
    ...(ssh ? [sshFile(ssh, 'ssh-ed25519', '')] : []),
  ];
}

function file(
  { owner, group }: Pick<NodeFile, 'owner' | 'group'>,
  path: string,
  text: string,
  mode: number,
): NodeFile {
  return { path, content: Buffer.from(text), mode, owner, group };
}
