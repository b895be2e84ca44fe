// The helper of the machine test: signs the node's CSR and returns an nginx site.
// It runs in the site container, whose Node.js executes TypeScript directly.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';

/** The test writes this to /etc/slipway/plan.json to control the reply. */
export interface Plan {
  /** The nginx directives for `location /`. */
  readonly location: string;
  readonly upgrade?: string;
  readonly shutdown?: boolean;
}

const { location, ...instructions }: Plan = JSON.parse(readFileSync('/etc/slipway/plan.json', 'utf8'));
const { identity, csr } = JSON.parse(await text(process.stdin));

const caFile = '/etc/slipway/certs/ca.pem';
const certificate = execFileSync(
  'openssl',
  [
    ...['req', '-x509', '-in', '-', '-CA', caFile, '-CAkey', '/etc/slipway/certs/ca-key.pem'],
    ...['-days', '1', '-set_serial', `0x${randomBytes(16).toString('hex')}`, '-config', '/dev/null'],
    ...['-addext', `subjectAltName=DNS:${identity}`, '-addext', 'extendedKeyUsage=serverAuth,clientAuth'],
  ],
  { input: csr.csr, encoding: 'utf8' },
);

const site = `server {
  listen 443 ssl;
  ssl_certificate ${csr.ssldir}/certificate.pem;
  ssl_certificate_key ${csr.ssldir}/private.pem;
  location / { ${location} }
}
`;

process.stdout.write(
  JSON.stringify({
    ...instructions,
    certificate,
    ca: readFileSync(caFile, 'utf8'),
    ssldir: csr.ssldir,
    files: [
      { path: '/etc/nginx/conf.d/site.conf', content: site, mode: '0640', owner: 'root', group: 'www-data' },
    ],
  }),
);
