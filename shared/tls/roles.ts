// Maps a certificate's subject alternative names (SANs) to roles.

import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../errors.ts';
import { loadRe2 } from '../on-demand-libraries.ts';

/**
 * A viewer can watch and list. An operator can also use control commands. An admin is an operator who can also change
 * what nodes receive, and issue tokens. A provisioner can watch nodes and request discovery cycles.
 */
export const roles = ['viewer', 'operator', 'admin', 'provisioner'] as const;

export type Role = (typeof roles)[number];

/** The roles that `slipway operator add` issues, each with more rights than the next. */
export const personRoles = ['admin', 'operator', 'viewer'] as const;

export type PersonRole = (typeof personRoles)[number];

/**
 * The configured patterns for each role: `URI:` or `DNS:`, then an RE2 expression that must match the whole
 * SAN.
 */
export interface RolePatterns {
  readonly viewer: readonly string[];
  readonly operator: readonly string[];
  /** The default is `URI:slipway:role:admin`, or no pattern if `operator` differs from its default. */
  readonly admin?: readonly string[] | undefined;
  readonly provisioner: readonly string[];
}

export const defaultRolePatterns: RolePatterns = {
  viewer: ['URI:slipway:role:viewer'],
  operator: ['URI:slipway:role:operator'],
  provisioner: ['URI:slipway:role:provisioner'],
};

/** Returns the URIs of a role's certificate. An admin's has the operator's too, for releases without that role. */
export function roleUris(role: Role | 'discovery'): string[] {
  const names = role === 'admin' ? ['operator', role] : [role];
  return names.map((name) => `slipway:role:${name}`);
}

/** A SAN of a kind that can grant a role. */
export interface AlternativeName {
  readonly kind: 'URI' | 'DNS';
  readonly value: string;
}

/** Returns the roles that the names grant. */
export type RolesOf = (names: readonly AlternativeName[]) => ReadonlySet<Role>;

/** @throws Error naming the role and the pattern, if a pattern is invalid */
export function compileRoles(patterns: RolePatterns): RolesOf {
  const all = { ...patterns, admin: patterns.admin ?? defaultAdminPatterns(patterns.operator) };
  const rules = roles.flatMap((role) =>
    all[role].map((pattern) => {
      try {
        return { role, matches: compilePattern(pattern) };
      } catch (error) {
        throw new Error(`the role ${role}: ${messageOf(error)}`);
      }
    }),
  );
  return (names) => {
    const granted = new Set(rules.filter(({ matches }) => names.some(matches)).map(({ role }) => role));
    return granted.has('admin') ? granted.add('operator') : granted;
  };
}

/** Returns the highest role that the names give a person, `service` for a service's names, and otherwise nothing. */
export function personRoleOf(
  names: readonly AlternativeName[],
  rolesOf: RolesOf,
): PersonRole | 'service' | '' {
  const granted = rolesOf(names);
  if (granted.has('provisioner') || names.some(({ value }) => value === 'slipway:role:discovery'))
    return 'service';
  return personRoles.find((role) => granted.has(role)) ?? '';
}

/** A site that names its own operators may share its CA with another site, whose admins must get no role here. */
function defaultAdminPatterns(operator: readonly string[]): string[] {
  return isDeepStrictEqual(operator, defaultRolePatterns.operator) ? ['URI:slipway:role:admin'] : [];
}

/** @throws Error if the pattern is invalid */
export function checkRolePattern(pattern: string): void {
  compilePattern(pattern);
}

/** None of these characters has a special meaning in RE2. */
const literalPattern = /^[\w:/@-]+$/;

function compilePattern(pattern: string): (name: AlternativeName) => boolean {
  const [, patternKind, text = ''] = /^(URI|DNS):(.*)$/s.exec(pattern) ?? [];
  if (patternKind === undefined) throw new Error(`the pattern "${pattern}" must start with URI: or DNS:`);
  if (text === '') throw new Error(`the pattern "${pattern}" has nothing after ${patternKind}:`);
  // The default patterns are literal, so most processes never load RE2.
  if (patternKind === 'URI' && literalPattern.test(text))
    return ({ kind, value }) => kind === 'URI' && value === text;
  const { RE2JS } = loadRe2();
  try {
    // DNS names are case-insensitive.
    const compiled = RE2JS.compile(text, patternKind === 'DNS' ? RE2JS.CASE_INSENSITIVE : 0);
    return ({ kind, value }) => kind === patternKind && compiled.matches(value);
  } catch (error) {
    const reason = messageOf(error);
    throw new Error(`the pattern "${pattern}" is not a valid RE2 regular expression: ${reason}`);
  }
}
