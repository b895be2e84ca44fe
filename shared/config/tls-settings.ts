// Defines the schema for a service's `tls` settings.

import { z } from 'zod';
import { messageOf } from '../errors.js';
import { areValidGroups, groupNames } from '../tls/groups.js';
import { checkRolePattern, defaultRolePatterns, type Role } from '../tls/roles.js';
import { enumOf, listOf, path, text } from './fields.js';
import { rule } from './rule.js';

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
      /** `insecure` must be set explicitly, because bearer tokens and proofs protect nothing without TLS. */
      mode: enumOf(['required', 'insecure']).default('required'),
      /** The service's PEM certificate, followed by any intermediates. Reloaded when it changes. */
      cert: path().optional(),
      /** The certificate's unencrypted PEM private key. */
      key: path().optional(),
      /** The PEM CA certificates that verify clients, other services and this service's own certificate. */
      ca: path().optional(),
      /** Key exchange groups in order of preference. If empty, the system default applies. */
      groups: groups(),
      /**
       * Patterns for the client certificate names that grant each role. Setting a role replaces its default.
       */
      roles: z
        .object({
          /** May watch and list. */
          viewer: rolePatterns('viewer'),
          /** May also pause, provision, release and discover. */
          operator: rolePatterns('operator'),
          /**
           * Is an operator, and may also publish profiles, issue tokens and read withheld hook output. Its default
           * applies only while `operator` has its own default.
           */
          admin: patternList().optional(),
          /** May watch nodes and request discovery cycles. Used by the provisioner. */
          provisioner: rolePatterns('provisioner'),
        })
        .prefault({}),
    })
    .check(requireTlsFiles, requireFile('cert'), requireFile('key'), requireFile('ca'))
    .prefault({});
}
