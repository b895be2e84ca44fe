// Defines the TLS settings that all services share.

import type { RolePatterns } from './roles.ts';

/** The parsed `tls` settings. The schema is in shared/config/tls-settings.ts. */
export interface TlsConfig {
  readonly mode: 'required' | 'insecure';
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly ca?: string | undefined;
  readonly roles: RolePatterns;
}
