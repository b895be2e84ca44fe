import { expect, test } from 'vitest';
import { ConfigError } from '../../shared/config-error.ts';
import type { Identity } from '../../shared/model/identity.ts';
import { defaultIdentity } from './identity.ts';

const machineId = '0123456789abcdef0123456789abcdef';

function choose(hostname: string, fqdn?: string, previous?: string, id = machineId, isClone = false) {
  const warnings: string[] = [];
  const identity = defaultIdentity(
    { hostname, fqdn, machineId: id },
    previous === undefined ? undefined : { identity: previous as Identity, wasConfigured: true, isClone },
    (line) => warnings.push(line),
  );
  return { identity, warnings };
}

test.each([
  ['web1', 'Web1.Example.NET.', 'web1.example.net'],
  ['web1', undefined, 'web1'],
  ['web1', 'localhost.localdomain', 'web1'],
  ['web1.example.net', 'web1', 'web1.example.net'],
  ['localhosting', undefined, 'localhosting'],
])('the host name %s with the FQDN %s gives %s', (hostname, fqdn, identity) => {
  expect(choose(hostname, fqdn)).toEqual({ identity, warnings: [] });
});

test.each(['localhost', 'LOCALHOST.localdomain', 'localhost6', 'ip6-localhost', '(none)', ''])(
  'the host name %j gives a stable name that does not reveal the machine ID',
  (hostname) => {
    const { identity, warnings } = choose(hostname, hostname);
    expect(identity).toMatch(/^node-[0-9a-f]{16}$/);
    expect(identity).toBe(choose('localhost').identity);
    expect(identity).not.toBe(choose('localhost', undefined, undefined, 'f'.repeat(32)).identity);
    expect(machineId).not.toContain(identity.slice(5));
    expect(warnings).toEqual([expect.stringContaining(identity)]);
  },
);

test('an outage of DNS does not rename the node, but a new name does', () => {
  expect(choose('web1', undefined, 'web1.example.net').identity).toBe('web1.example.net');
  expect(choose('web1', 'web1', 'web1.example.net').identity).toBe('web1.example.net');
  expect(choose('web1', 'web1.example.net', 'web1').identity).toBe('web1');
  expect(choose('web2', 'web2.example.net', 'web1.example.net').identity).toBe('web2.example.net');
  expect(choose('web1', 'web1.site-b.net', 'web1.site-a.net').identity).toBe('web1.site-b.net');
});

test.each([
  ['localhost', 'localhost', 'web1'],
  ['localhost', 'image.example.net', 'web1'],
  ['(none)', undefined, 'web1.example.net'],
  ['WEB1.example.net', undefined, 'web1'],
  ['web1', 'web1.localdomain', 'web1.example.net'],
  ['web1.local', undefined, 'web1.example.net'],
])('the host name %s with the FQDN %s keeps the identity %s', (hostname, fqdn, previous) => {
  expect(choose(hostname, fqdn, previous).identity).toBe(previous);
});

test('a clone without a host name does not take the identity of its original', () => {
  const derived = choose('localhost').identity;
  expect(choose('localhost', undefined, 'web1', machineId, true).identity).toBe(derived);
  expect(choose('localhost', undefined, 'node-0123456789abcdef', machineId, true).identity).toBe(derived);
});

test('a new machine ID alone does not change a derived name', () => {
  expect(choose('localhost', undefined, 'node-0123456789abcdef').identity).toBe('node-0123456789abcdef');
});

test('a machine without a name or an ID needs the identity setting', () => {
  expect(() => choose('localhost', undefined, undefined, '')).toThrow(ConfigError);
});
