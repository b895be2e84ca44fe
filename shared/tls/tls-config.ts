// Defines the TLS settings that all services share.

import type { RolePatterns } from './roles.js';

/** The tls settings as they are loaded (shared/config/common.ts). */
export interface TlsConfig {
  readonly mode: 'required' | 'insecure';
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly ca?: string | undefined;
  readonly roles: RolePatterns;
}
