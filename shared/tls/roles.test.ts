import { describe, expect, it } from 'vitest';
import { type AlternativeName, compileRoles, defaultRolePatterns, type RolePatterns } from './roles.ts';

const none: RolePatterns = { viewer: [], operator: [], provisioner: [] };

function rolesWith(patterns: Partial<RolePatterns>, ...names: string[]): string[] {
  const parsed = names.map((name): AlternativeName => {
    const kind = name.startsWith('URI:') ? 'URI' : 'DNS';
    return { kind, value: name.slice(4) };
  });
  return [...compileRoles({ ...none, ...patterns })(parsed)];
}

describe('roles', () => {
  it('are granted by slipway:role URIs by default', () => {
    const names = ['URI:slipway:role:provisioner', 'URI:slipway:role:viewer', 'DNS:slipway:role:operator'];
    expect(rolesWith(defaultRolePatterns, ...names)).toEqual(['viewer', 'provisioner']);
  });

  it.each([
    ['URI:slipway:role:viewer', 'URI:slipway:role:viewer2', false],
    ['URI:slipway:role:viewer', 'URI:xslipway:role:viewer', false],
    ['URI:slipway:role:viewer', 'URI:slipway:role:viewer\n', false],
    ['URI:slipway:role:viewer', 'URI:Slipway:role:viewer', false],
    ['URI:a/b-c_d@e', 'URI:a/b-c_d@e', true],
    ['URI:a', 'DNS:a', false],
    ['URI:a.c', 'URI:abc', true],
    ['DNS:ops', 'DNS:OPS', true],
    ['URI:a|b', 'URI:ab', false],
    ['URI:a|b', 'URI:b', true],
    ['URI:^a$', 'URI:a', true],
    ['URI:spiffe://site/(ops|admin)/.+', 'URI:spiffe://site/ops/ann', true],
    ['URI:spiffe://site/(ops|admin)/.+', 'URI:spiffe://site/ops/', false],
    ['DNS:.*\\.ops\\.example\\.net', 'DNS:a.OPS.example.net', true],
    ['DNS:.*\\.ops\\.example\\.net', 'DNS:a.ops.example.net.evil.org', false],
    ['DNS:a', 'URI:a', false],
    ['URI:.*', 'DNS:a', false],
  ])('pattern %s matches name %j: %s', (pattern, name, matches) => {
    expect(rolesWith({ viewer: [pattern] }, name)).toEqual(matches ? ['viewer'] : []);
  });

  it.each([
    [{}, ['admin', 'operator']],
    [{ admin: [] }, []],
    [{ operator: ['URI:site-a:operator'] }, []],
    [{ operator: ['URI:slipway:role:(operator|admin)'] }, ['operator']],
    [{ operator: [], admin: ['URI:slipway:role:admin'] }, ['admin', 'operator']],
  ])("with %j, give the admin's default URI %j", (patterns, granted) => {
    expect(rolesWith({ ...defaultRolePatterns, ...patterns }, 'URI:slipway:role:admin')).toEqual(granted);
  });

  it('are granted by any matching pattern, and one name can grant several', () => {
    const patterns = { viewer: ['URI:x', 'DNS:a'], operator: ['DNS:a'] };
    expect(rolesWith(patterns, 'DNS:a')).toEqual(['viewer', 'operator']);
  });

  it.each([
    ['slipway', 'the role operator: the pattern "slipway" must start with URI: or DNS:'],
    ['uri:a', 'the role operator: the pattern "uri:a" must start with URI: or DNS:'],
    ['DNS:', 'the role operator: the pattern "DNS:" has nothing after DNS:'],
    ['URI:[', /^the role operator: the pattern "URI:\[" is not a valid RE2 regular expression: /],
    ['URI:(a)\\1', /is not a valid RE2 regular expression/],
  ])('reject the invalid pattern %s', (pattern, message) => {
    expect(() => compileRoles({ ...none, operator: [pattern] })).toThrow(message);
  });
});
