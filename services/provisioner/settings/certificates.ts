// The `certificates` settings: the authorities that sign what `issue_certificate` requests.

import { z } from 'zod';
import { duration, flag, path, text } from '../../../shared/config/fields.js';

const segments = /^[\w@-][\w.@-]*(?:\/[\w@-][\w.@-]*)*\/?$/;

const vault = z.object({
  /** The server's address. Setting it selects Vault or OpenBao as the signer. */
  url: text('a URL such as https://vault.example.net:8200')
    .refine(
      isVaultUrl,
      'expected https://HOST[:PORT] without credentials or a query; http is only for loopback',
    )
    .optional(),
  mount: text('the path of a PKI engine, such as pki', segments).default('pki'),
  role: text('the name of a role', /^\w[\w.@-]*$/).optional(),
  /** Read for each request. */
  token_file: path().optional(),
  /** The CA of the server's own certificate; default: those of Node.js. */
  ca_file: path().optional(),
  namespace: text('a namespace, such as team/web', segments).optional(),
  timeout: duration({ min: '100ms', max: '1m' }).prefault('10s'),
});

export const certificatesFields = z
  .object({
    /** The node CA's certificate, followed by its issuers up to the root. */
    ca_cert: path().optional(),
    ca_key: path().optional(),
    /** The ed25519 private key of the SSH host CA. */
    ssh_ca_key: path().optional(),
    /** Off by default, because earlier releases accepted a CA for clients only. */
    require_server_auth: flag().default(false),
    vault: vault.prefault({}),
  })
  .superRefine(({ ca_cert, ca_key, vault: { url, role, token_file } }, context) => {
    const report = (key: string, message: string) =>
      context.addIssue({ code: 'custom', path: key.split('.'), message });
    const together = (group: Readonly<Record<string, string | undefined>>) => {
      const given = Object.keys(group).find((key) => group[key] !== undefined);
      for (const [key, value] of Object.entries(group))
        if (given !== undefined && value === undefined) report(key, `is required with certificates.${given}`);
    };
    together({ ca_cert, ca_key });
    together({ 'vault.url': url, 'vault.role': role, 'vault.token_file': token_file });
    if (ca_cert !== undefined && url !== undefined)
      report('vault.url', 'expected one of certificates.ca_cert and certificates.vault.url, got both');
  })
  .prefault({});

/** The token travels in a header, so it needs TLS unless the server is on this machine. */
function isVaultUrl(value: string): boolean {
  if (!URL.canParse(value) || /[\s?#@]/.test(value)) return false;
  const { protocol, hostname } = new URL(value);
  return (
    protocol === 'https:' ||
    (protocol === 'http:' && /^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(hostname))
  );
}
