// Renders the manual's tables of roles and call limits from the tables that the services enforce.

import { permissions as discoveryPermissions } from '../../services/discovery/api/access.ts';
import { rpcs } from '../../services/provisioner/api/rpcs.ts';
import type { Access } from '../../shared/grpc/server/access.ts';
import type { Permission } from '../../shared/grpc/server/permission.ts';
import { defaultServerOptions } from '../../shared/grpc/server/server.ts';
import { compileRoles, defaultRolePatterns, type Role, roles, roleUris } from '../../shared/tls/roles.ts';
import { formatBytes } from './limits.ts';
import { markdownTable, type Regions } from './markdown.ts';

/** An RPC's name, and the permission that it needs. */
type Requirement = readonly [name: string, permission: Permission];

const rolesOf = compileRoles(defaultRolePatterns);
const defaultRequestBytes = Number(defaultServerOptions['grpc.max_receive_message_length']);

export function roleRegions(): Regions {
  const provisioner = [...rpcs].map(([path, { permission }]): Requirement => [nameOf(path), permission]);
  const discovery = Object.values(discoveryPermissions).flatMap((table) => Object.entries(table));
  return {
    'provisioner-roles': rolesTable('At the provisioner', provisioner),
    'discovery-roles': rolesTable('At discovery', discovery),
  };
}

export function callLimitRegions(): Regions {
  return { 'call-limits': callLimitsTable() };
}

/** Has a row for each permission, starting with those of the least powerful role. */
function rolesTable(title: string, requirements: readonly Requirement[]): string {
  const rows = [...Map.groupBy(requirements, ([, permission]) => permission)]
    .toSorted(([a], [b]) => rankOf(a.access) - rankOf(b.access))
    .map(([{ access, allows }, group]) => [
      allows,
      access === 'OPEN' ? 'None needed' : admitted(access).join(', '),
      codeList(group.map(([name]) => name)),
    ]);
  return markdownTable([[title, 'Roles', 'RPCs'], ...rows]);
}

function rankOf(access: Access): number {
  return access === 'OPEN' ? roles.length : roles.findIndex((role) => access.includes(role));
}

/** Returns the roles whose certificates pass the rule, which includes an admin's if an operator's does. */
function admitted(required: readonly Role[]): Role[] {
  return roles.filter((role) => {
    const granted = rolesOf(roleUris(role).map((value) => ({ kind: 'URI', value })));
    return required.some((each) => granted.has(each));
  });
}

/** Has a row for each pair of limits, starting with the most calls. */
function callLimitsTable(): string {
  const limited = [...rpcs].flatMap(([path, { limits }]) => {
    if (limits === undefined) return [];
    const { maxCalls = Number.POSITIVE_INFINITY, maxRequestBytes = defaultRequestBytes } = limits;
    return { name: nameOf(path), maxCalls, maxRequestBytes };
  });
  limited.sort((a, b) => b.maxCalls - a.maxCalls || b.maxRequestBytes - a.maxRequestBytes);
  const groups = new Map<string, { readonly cells: string[]; readonly names: string[] }>();
  for (const { name, maxCalls, maxRequestBytes } of limited) {
    const cells = [maxCalls.toLocaleString('en-US'), formatBytes(maxRequestBytes)];
    const group = groups.get(cells.join()) ?? { cells, names: [] };
    group.names.push(name);
    groups.set(cells.join(), group);
  }
  const rows = [...groups.values()].map(({ cells, names }) => [...cells, codeList(names)]);
  return markdownTable([['Concurrent calls of each RPC', 'Request size', "The provisioner's RPCs"], ...rows]);
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

function codeList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ');
}
