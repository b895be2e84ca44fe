import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseHostPort } from '../../../shared/net/addresses.ts';
import { mutationsOf, seeded } from '../../../test/support/mutations.ts';
import { parseTargetList, TargetListError } from './target-list.ts';

const lists = {
  'a list without ports': '# rack 1\nn1.example.net\n\n[fd00::1]:7431 # spare\n',
  'a list of URLs': 'https://n1.example.net/\r\nhttps://[fd00::1]:7431\r\n',
  'the output of ansible --list-hosts': '  hosts (2):\n    n1.example.net\n    [fd00::1]:7431\n',
  'one line': 'n1.example.net:7430, [fd00::1]:7431',
  'hosts and ports without a header': 'n1.example.net,7430\nfd00::1 7431\n',
  'a single column': '"Host"\n"n1.example.net"\n"[fd00::1]:7431"\n',
  CSV: 'rack,host,port\r\n"a, b",n1.example.net,\r\n,,\r\nc,fd00::1,7431\r\n',
  'CSV with a title and semicolons':
    'Our nodes\n\nName;IP Address;SSH Port;Port\nn1.example.net;;22;7430\nb;fd00::1;22;7431',
  'TSV with a repeated header': 'port\thost\n7430\tn1.example.net\nport\thost\n7431\tfd00::1\n',
};

test.each(Object.entries(lists))('reads %s', (_name, text) => {
  expect(parseTargetList(text)).toEqual({ targets: ['n1.example.net:7430', '[fd00::1]:7431'], warnings: [] });
});

test.each([
  'Name,Status,Primary IPv4,Primary IPv6\r\na,Active,10.0.0.11/24,\r\nb,Active,\u2014,fd00::1:11/64\r\nn1,Active,None,\r\n',
  '"name","primary_ip4"\n"a","10.0.0.11/32"\n"name","primary_ip4"\n"b","fd00::1:11/128"\n"n1",""\n',
  'IPv4 Address;Port\n10.0.0.11/31;7430\nfd00::1:11/64;7430\nn1;\n',
  '10.0.0.11/24\nfd00::1:11/64\nn1\n',
  'Management IP,Name\n10.0.0.11/24,\nfd00::1:11/64,\n10.9.0.1/24,n1\n',
])('reads the addresses with prefix lengths in %j', (text) => {
  const targets = ['10.0.0.11:7430', '[fd00::1:11]:7430', 'n1:7430'];
  expect(parseTargetList(text)).toEqual({ targets, warnings: [] });
});

test('does not take a host further down for a header', () => {
  expect(parseTargetList('web\nserver\n').targets).toEqual(['web:7430', 'server:7430']);
});

test.each([
  '[web]\nweb1.example.net:2222\n',
  'web1.example.net:2222 ansible_user=root\nweb2.example.net\n',
  '[all:children]\nweb\n',
  'all:\n  hosts:\n    web1.example.net:\n',
])('rejects the Ansible inventory %j', (text) => {
  expect(() => parseTargetList(text)).toThrow(/Ansible inventory/);
});

test("keeps a list with section headings if every line has the agent's port", () => {
  expect(parseTargetList('[rack1]\nn1:7430\n').targets).toEqual(['n1:7430']);
});

test.each([
  ['10.0.0.0/24', 'is not a valid host name or IP address'],
  ['fd00::/64', 'is not a valid host name or IP address'],
  ['10.0.0.1/33', 'is not a valid host name or IP address'],
  ['10.0.0.1 node1', 'has several values'],
  ['10.0.0.1-20', 'is not a valid host name or IP address'],
  ['web[01:20].example.net', 'is not a valid host name or IP address'],
  ['root@n1.example.net', 'is not a valid host name or IP address'],
  ['fe80::1%eth0', 'is not a valid host name or IP address'],
  ['\u200bn1.example.net', 'non-ASCII'],
  ['n1:0', 'port 0'],
  ['n1:22', 'port 22 is SSH'],
])('names the problem with the line %j', (line, cause) => {
  const { warnings } = parseTargetList(`n0\n${line}\n`);
  expect(warnings).toEqual([expect.stringMatching(new RegExp(`^line 2: .*${cause}`))]);
});

test('rejects a file without a usable line, but not an empty one', () => {
  expect(() => parseTargetList('not a target\n')).toThrow(TargetListError);
  expect(parseTargetList('# none yet\n')).toEqual({ targets: [], warnings: [] });
});

test('limits the number of warnings', () => {
  const { warnings } = parseTargetList(`n1\n${'n:0\n'.repeat(100)}`);
  expect(warnings.slice(20)).toEqual(['and 80 more lines']);
});

test('returns only dialable targets or a TargetListError for malformed input', async () => {
  const mutated = mutationsOf(Object.values(lists).map((text) => Buffer.from(text))).map(String);
  const property = fc.property(fc.oneof(mutated, fc.string({ unit: 'binary' })), (text) => {
    let targets: readonly string[] = [];
    try {
      targets = parseTargetList(text).targets;
    } catch (error) {
      expect(error).toBeInstanceOf(TargetListError);
    }
    for (const target of targets) expect(parseHostPort(target).port).toBeGreaterThan(0);
  });
  await fc.assert(property, seeded);
});

test.each(['a', '1', ':', 'a.', '[', '1:', 'a-', 'ansible_', '"'])(
  'rejects a very long line of %j',
  (unit) => {
    expect(() => parseTargetList(`${unit.repeat(200_000)}!`)).toThrow(TargetListError);
  },
);

test('reads a table whose rows end in any number of empty cells', () => {
  const padding = ','.repeat(50_000);
  const text = `host,port${padding}\nn1,7431${padding}\nn2\n`;
  expect(parseTargetList(text)).toEqual({ targets: ['n1:7431', 'n2:7430'], warnings: [] });
});

test('reads only the first 20,000 columns', () => {
  const padding = ','.repeat(20_000);
  expect(parseTargetList(`host${padding}port\nn1${padding}7431\n`).targets).toEqual(['n1:7430']);
});
