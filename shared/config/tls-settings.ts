// Defines the schema for a service's `tls` settings.

import * as z from 'zod';
import { messageOf } from '../errors.ts';
import { areValidGroups, groupNames } from '../tls/groups.ts';
import { checkRolePattern, defaultRolePatterns, type Role } from '../tls/roles.ts';
import { enumOf, listOf, path, secretPath, text } from './fields.ts';
import { rule } from './rule.ts';

interface TlsInput {
  readonly mode: 'required' | 'insecure';
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly ca?: string | undefined;
}

/** Reports one missing file setting. If all three are missing, `requireTlsFiles` reports that instead. */
function requireFile(setting: 'cert' | 'key' | 'ca') {
  return rule<TlsInput>([setting, 'mode'], (tls) => {
    if (tls.mode === 'insecure' || tls[setting] !== undefined || hasNoFiles(tls)) return undefined;
    return 'is required: expected a path';
  });
}

const requireTlsFiles = rule<TlsInput>(['mode'], (tls) => {
  if (tls.mode === 'insecure' || !hasNoFiles(tls)) return undefined;
  return (
    'TLS needs a certificate, its key and a CA: set tls.cert, tls.key and tls.ca (`slipway certs dev DIR` creates ' +
    'development files); or write `tls: {mode: insecure}` (or SLIPWAY_TLS_MODE=insecure) to run without TLS, which ' +
    'is safe only if the network is restricted to the nodes and services'
  );
});

function hasNoFiles({ cert, key, ca }: TlsInput): boolean {
  return cert === undefined && key === undefined && ca === undefined;
}

/** A list of patterns for the certificate names that grant a role. */
export function rolePatterns(role: Exclude<Role, 'admin'>) {
  return patternList().default([...defaultRolePatterns[role]]);
}

function patternList() {
  const pattern = text(
    'a pattern such as URI:slipway:role:viewer or DNS:.*\\\\.ops\\\\.example\\\\.net',
  ).superRefine((value, context) => {
    try {
      checkRolePattern(value);
    } catch (error) {
      const message = messageOf(error);
      context.addIssue({ code: 'custom', message });
    }
  });
  return listOf(pattern);
}

function groups() {
  return listOf(text('a group such as X25519'))
    .refine(areValidGroups, {
      error: ({ input }) =>
        `expected unique values from ${groupNames.join(', ')}, got ${JSON.stringify(input)}`,
    })
    .default([]);
}

/** Returns the `tls` schema. The files are not read until the service starts. */
export function tlsSettings() {
  return z
    .object({
      mode: enumOf(['required', 'insecure'])
        .default('required')
        .describe(
          '`insecure` disables encryption and authentication, so bearer tokens and proofs then protect ' +
            'nothing.',
        ),
      cert: path()
        .optional()
        .describe(
          "The service's PEM certificate, followed by any intermediates. Required unless `tls.mode` is " +
            '`insecure`, as are `tls.key` and `tls.ca`.',
        ),
      key: secretPath().optional().describe("The certificate's unencrypted PEM private key."),
      ca: path()
        .optional()
        .describe("The PEM CA certificates that verify peers and the service's own certificate."),
      groups: groups().describe(
        'The allowed key exchange groups: `X25519`, `P-256`, `P-384`, `P-521`, `X448` and, if Node.js ' +
          'supports it, `X25519MLKEM768`. The service offers the first, but a client may choose any, so ' +
          "omit expensive ones. An empty list uses OpenSSL's defaults.",
      ),
      roles: z
        .object({
          viewer: rolePatterns('viewer').describe('The name patterns that grant the viewer role.'),
          operator: rolePatterns('operator').describe('The name patterns that grant the operator role.'),
          admin: patternList()
            .optional()
            .meta({
              description:
                'The name patterns that grant the admin role. If you have changed `tls.roles.operator`, ' +
                'the default does not apply, and the site has no admins until you set this.',
              defaultText: '`[URI:slipway:role:admin]`',
            }),
          provisioner: rolePatterns('provisioner').describe(
            'The name patterns that grant the provisioner role.',
          ),
        })
        .prefault({}),
    })
    .check(requireTlsFiles, requireFile('cert'), requireFile('key'), requireFile('ca'))
    .prefault({});
}
