// Pairs an access rule with a description of what it allows. The manual's tables of roles are generated from these.

import type { Access, AccessTable } from './access.ts';

/** Covers one or more related RPCs. */
export interface Permission {
  readonly access: Access;
  /** What the RPCs do, in an operator's terms, such as "Pause and resume the site". It is Markdown. */
  readonly allows: string;
}

/** The permission that each RPC needs, keyed by RPC name, such as `WatchNodes`. */
export type PermissionTable = Readonly<Record<string, Permission>>;

/** Returns the rules that a server enforces. */
export function accessTable(permissions: PermissionTable): AccessTable {
  return Object.fromEntries(Object.entries(permissions).map(([name, { access }]) => [name, access]));
}
