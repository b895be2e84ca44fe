// The `certificates` settings: the authorities that sign what `issue_certificate` requests.

import * as z from 'zod';
import { duration, flag, path, secretPath, text } from '../../../shared/config/fields.ts';

const segments = /^[\w@-][\w.@-]*(?:\/[\w@-][\w.@-]*)*\/?$/;

const vault = z.object({
  url: text('a URL such as https://vault.example.net:8200')
    .refine(
      isVaultUrl,
      'expected https://HOST[:PORT] without credentials or a query; http is only for loopback',
    )
    .optional()
    .describe(
      'The address of Vault or OpenBao, which then signs instead of `certificates.ca_cert`. `http` is ' +
        'only for loopback.',
    ),
  mount: text('the path of a PKI engine, such as pki', segments)
    .default('pki')
    .describe('The path of the PKI engine.'),
  role: text('the name of a role', /^\w[\w.@-]*$/)
    .optional()
    .describe('The role that signs. Required with `url`.'),
  token_file: secretPath()
    .optional()
    .describe('The file with the token, which is read for each request. Required with `url`.'),
  ca_file: path().optional().meta({
    description: "The CA that verifies Vault's TLS certificate.",
    defaultText: 'the CAs that Node.js trusts',
  }),
  namespace: text('a namespace, such as team/web', segments)
    .optional()
    .describe('The namespace of the engine.'),
  timeout: duration({ min: '100ms', max: '1m' }).prefault('10s').describe('The time limit for one request.'),
});

export const certificatesFields = z
  .object({
    ca_cert: path()
      .optional()
      .describe("The file with the node CA's certificate, followed by its issuers, including the root."),
    ca_key: secretPath().optional().describe("The file with the node CA's private key."),
    ssh_ca_key: secretPath().optional().describe('The file with the ed25519 private key of the SSH host CA.'),
    require_server_auth: flag()
      .default(true)
      .describe('Reject a node CA whose extended key usage allows only client certificates.'),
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
