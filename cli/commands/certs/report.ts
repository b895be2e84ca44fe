// Formats the output of `slipway certs dev`: the files and how to use them.

import { X509Certificate } from 'node:crypto';
import { resolve } from 'node:path';
import { certificateSha256 } from '../../../shared/trust/report-envelope.js';
import type { DevelopmentCertificates, DevelopmentFile } from '../../site/certs/development.js';

export function report({ directory, authority, members }: DevelopmentCertificates): string {
  const folder = resolve(directory);
  const hash = certificateSha256(new X509Certificate(authority.certificatePem).raw);
  return `${[authority, ...members].map(formatFile).join('\n')}

CA, SHA-256: ${hash}

discovery.yaml:    tls: { cert: ${folder}/discovery.pem, key: ${folder}/discovery-key.pem, ca: ${folder}/ca.pem }
provisioner.yaml:  tls: { cert: ${folder}/provisioner.pem, key: ${folder}/provisioner-key.pem, ca: ${folder}/ca.pem }
nodes:             slipway token provisioning … --ca ${folder}/ca.pem
                   pins the CA's SHA-256 in their token. Alternatively, give them ca.pem (the mock node's --ca).
operators:         grpcurl -cacert ${folder}/ca.pem -cert ${folder}/operator.pem -key ${folder}/operator-key.pem …

Keep the keys private. Anyone with ca-key.pem can issue a certificate for any role.
`;
}

function formatFile({ name, state, certificatePem }: DevelopmentFile): string {
  const { validTo } = new X509Certificate(certificatePem);
  const until = new Date(validTo).toISOString().slice(0, 10);
  return `${state.padEnd(7)}  ${`${name}.pem, ${name}-key.pem`.padEnd(36)}  until ${until}`;
}
