import { expect, test } from 'vitest';
import { loaded } from '../../../../test/support/profiles.ts';
import { shadowingProfiles } from './reachability.ts';

test.each([
  [['identity: "*.Example.net"', 'identity: "web-[0-9].example.net", labels: { a: b }'], ['p0']],
  [
    ['identity: "a*"', 'identity: "b?"', 'identity: [a1, "b[12]"]'],
    ['p0', 'p1'],
  ],
  [['data: { Role: [web, db] }', 'data: { role: web }'], ['p0']],
  [['data: { identity: "*" }', 'data: { role: web }'], ['p0']],
  [['identity: "*.example.net"', 'data: { role: web }'], ['p0']],
  [['identity: "a*"', 'data: { role: web }'], []],
  [['identity: "a?"', 'identity: "a*"'], []],
  [['identity: "a[0-4]"', 'identity: "a[0-9]"'], []],
  [['identity: "a*"', 'identity: [a1, b1]'], []],
  [['identity: "*", labels: { a: "*" }', 'identity: a'], []],
])('the last of %j is shadowed by %j', async (matches, names) => {
  const profiles = matches.map((match, index) => `{ name: p${index}, match: { ${match} }, defer: x }`);
  const { set } = await loaded(`data: d\nprofiles: [${profiles}]`, {
    d: 'identity,role\na.example.net,db\nb.example.net,web',
  });
  expect(shadowingProfiles(set).at(-1)).toEqual(names);
});

test.each([
  ['defer', []],
  ['refuse', ['held']],
])('a profile with %s before the only profile of its node shadows %j', async (action, names) => {
  const { set } = await loaded(`profiles:
  - { name: held, match: { identity: db-1 }, ${action}: audit }
  - { name: db, match: { identity: db-1 }, files: [{ path: a, content: b }] }`);
  expect(shadowingProfiles(set).at(-1)).toEqual(names);
});
