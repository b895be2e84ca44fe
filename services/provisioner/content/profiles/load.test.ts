import { describe, expect, test } from 'vitest';
import { loaded, oneProfile, replyFor, type TestNode } from '../../../../test/support/profiles.ts';
import { encodings } from '../../../../test/support/text-encodings.ts';
import { parseReply } from '../helper/reply.ts';

const csv = { 'nodes.csv': 'identity,Rack Unit\nn1,007\n' };

test('sets everything that a helper can, and keeps values as they are typed', async () => {
  const binary = Buffer.from([0xff, 0xfe, 0, 13, 10, 0x7b, 0x7b]);
  const yaml = oneProfile(
    'msg: for {{ identity }}',
    'upgrade: 1.10',
    'configuration: { a: no, b: 010, c: false, d: , e: 1e3 }',
    'files:',
    '  - &file { path: /a, source: bin, mode: 0640, owner: 0, group: www }',
    '  - { <<: *file, path: /b }',
    '  - { path: c, content: YQ==, encoding: base64 }',
    'directories: [{ path: /d, mode: 750 }]',
    'certificate: { directory: /t, names: "{{ identity }}.example.net", lifetime: 1d, group: www }',
    'ssh_host_certificate: yes',
    'supplied_certificate: { certificate: C, ca: { source: text }, key: K, ssldir: /s }',
    'server_claims: { ou: o, exp: 600, collectives: c, pub_subjects: ["a.>"], permissions: { streams: true } }',
    'action_policies: { a.policy: "{{ identity }}" }',
    'opa_policies: { b.rego: { template: text } }',
  );
  const { set } = await loaded(yaml, { bin: binary, text: '{{ identity }}' });
  const file = {
    content: binary.toString('base64'),
    encoding: 'base64',
    mode: '0640',
    owner: 0,
    group: 'www',
  };
  const expected = {
    msg: 'for n1',
    upgrade: '1.10',
    configuration: { a: 'no', b: '010', c: 'false', d: '', e: '1e3' },
    files: [
      { ...file, path: '/a' },
      { ...file, path: '/b' },
      { path: 'c', content: 'a' },
    ],
    directories: [{ path: '/d', mode: '0750' }],
    issue_certificate: {
      tls: { directory: '/t', names: ['n1.example.net'], lifetime: '1d', group: 'www' },
      ssh: true,
    },
    ...{ certificate: 'C', ca: '{{ identity }}', key: 'K', ssldir: '/s' },
    server_claims: {
      ou: 'o',
      exp: 600,
      collectives: ['c'],
      pub_subjects: ['a.>'],
      permissions: { streams: true },
    },
    action_policies: { 'a.policy': 'n1' },
    opa_policies: { 'b.rego': 'n1' },
  };
  expect(replyFor(set)).toEqual({
    ...parseReply(JSON.stringify(expected), { filesEnabled: true }),
    profile: { name: 'p', revision: set.revision },
  });
  expect(replyFor(set)?.key?.reveal()).toBe('K');
});

test.each([
  [['refuse: not {{ identity }}'], { refuse: true, msg: 'not n1' }],
  [['defer: later', 'retry_after: 10m'], { defer: true, msg: 'later', retryAfterMs: 600_000 }],
  [['shutdown: true', 'msg: bye'], { shutdown: true, msg: 'bye' }],
  [['refuse: no', 'upgrade: "2"'], { msg: '', upgrade: '2' }],
])('replies to %j', async (lines, expected) => {
  expect(replyFor((await loaded(oneProfile(...lines))).set)).toMatchObject(expected);
});

test.each(Object.entries(encodings))('reads %s', async (_, encode) => {
  const { set } = await loaded(
    encode(oneProfile('files:', '  - path: f', '    content: |', '      é', '      b')),
  );
  expect(replyFor(set)?.files[0]?.content.toString()).toBe('é\nb\n');
});

test.each<[string, TestNode, boolean]>([
  ['identity: "N[0-9]"', {}, true],
  ['identity: [a, "n?"]', {}, true],
  ['identity: "n"', {}, false],
  ['data: { Rack Unit: 007 }', {}, true],
  ['data: { rack_unit: 7 }', {}, false],
  ['data: { identity: "*" }', { identity: 'n2' }, false],
  ['extensions: { role: web }', { extensions: { role: 'web' } }, true],
  ['extensions: { role: web }', { facts: { role: 'web' }, labels: { role: 'web' } }, false],
  ['labels: { a.b: "x*" }', { labels: { 'a.b': 'x/y' } }, true],
  ['facts: { os.major: 12, virtual: false }', { facts: { os: { major: 12 }, virtual: false } }, true],
  ['facts: { roles: db }', { facts: { roles: ['web', 'db'] } }, true],
  ['facts: { constructor: "*" }', {}, false],
  [`facts: { a: "${'*a'.repeat(100)}b" }`, { facts: { a: 'a'.repeat(1_000) } }, false],
  ['identity: n1, labels: { a: b }', {}, false],
])('takes the first match: %s', async (match, node, matches) => {
  const profiles = `[{ name: a, match: { ${match} }, defer: a }, { name: b, match: { identity: "*" }, defer: b }]`;
  const { set } = await loaded(`data: nodes.csv\nprofiles: ${profiles}`, csv);
  expect(replyFor(set, node)?.profile.name).toBe(matches ? 'a' : 'b');
});

test('has a revision that follows the content of every file, but not its folder', async () => {
  const yaml = `${oneProfile('files: [{ path: a, template: t }, { path: b, source: s }]')}data: nodes.csv\n`;
  const changes = [{}, {}, { t: '2' }, { s: '2' }, { 'nodes.csv': 'identity\n' }];
  const sets = await Promise.all(
    changes.map((change) => loaded(yaml, { ...csv, t: '1', s: '1', ...change })),
  );
  const revisions = sets.map(({ set }) => set.revision);
  expect(revisions[1]).toBe(revisions[0]);
  expect(new Set(revisions).size).toBe(4);
});

test.each<[string | Buffer, string]>([
  ['', 'profiles: is required'],
  [oneProfile('fils:', '  - path: a'), 'line 4: profiles[0].fils: unknown key; did you mean files?'],
  [oneProfile('ssh_host_certificate: { lifetme: 1d }'), 'did you mean lifetime?'],
  [
    oneProfile('ssh_host_certificate: maybe'),
    'line 4: profiles[0].ssh_host_certificate: expected true or false',
  ],
  [oneProfile('defer: a', 'defer: b'), 'line 5, column 5: duplicate key'],
  [oneProfile('defer: a', 'refuse: b'), 'expected one of refuse and defer'],
  [oneProfile('defer: a').replace('    defer', '\tdefer'), 'line 4, column 1: tabs cannot indent'],
  [oneProfile('msg: {{ identity }}'), 'quote a value that starts with {{'],
  [oneProfile('defer: a').replace('"*"', '*'), 'quote values that contain'],
  [oneProfile('defer: a').replace('"*"', '"^web.*$"'), 'line 3: profiles[0].match.identity: expected a glob'],
  [oneProfile('defer: a').replace('identity: "*"', ''), 'has no condition'],
  [oneProfile('defer: a').replace('identity: "*"', 'data: { a: b }'), 'names no data file'],
  [oneProfile(), 'line 2: the profile p needs one of files'],
  [oneProfile('files: [{ path: a }]'), 'line 4: profiles[0].files[0]: expected exactly one of'],
  [
    oneProfile('files:', '  - path: a', '    content: a', '    mode: 0999'),
    'line 7: files[0].mode: expected',
  ],
  [
    oneProfile('files:', '  - path: a', '    content: |', '      a', '      {{ b }}'),
    'line 8: undefined variable',
  ],
  [oneProfile('configuration: { "a=b": c }'), 'line 4: configuration: "a=b": is not a valid setting key'],
  [oneProfile('files: [{ path: ../a, content: a }]'), 'must not contain ".."'],
  [oneProfile('files: [{ path: a, source: "{{ identity }}" }]'), 'the path in source is never rendered'],
  [oneProfile('files: [{ path: a, source: . }]'), 'it contains the profiles file'],
  [oneProfile('certificate:', '  directory: a', '  lifetime: 30'), 'line 6: certificate.lifetime: expected'],
  [oneProfile('defer: a') + oneProfile('defer: a').slice(10), 'line 5: an earlier profile is also named p'],
  [Buffer.from(oneProfile('defer: é'), 'latin1'), 'save it as UTF-8'],
  [' '.repeat(600_000), 'the limit is 262144'],
])('names the cause of invalid profiles: %#', async (yaml, message) => {
  await expect(loaded(yaml)).rejects.toMatchObject({
    reason: 'CONFIG_INVALID',
    message: expect.stringContaining(message),
  });
});

describe('warnings', () => {
  const tls = 'certificate: { directory: t }';

  test.each([
    ['facts: { a: b }', 'upgrade: 1', 'only by facts or labels'],
    ['identity: "*", labels: { a: b }', 'upgrade: 1', 'only by facts or labels'],
    ['identity: "web-*", labels: { a: b }', 'upgrade: 1', undefined],
    ['identity: n1', 'certificate: { directory: t, names: "{{ labels.a }}" }', 'names from facts or labels'],
    ['identity: "web-*"', tls, 'a name that the node chooses'],
    ['identity: ["*.example.net", "*.net"]', tls, 'a name that the node chooses'],
    ['identity: "*example.net"', 'ssh_host_certificate: true', 'a name that the node chooses'],
    ['identity: "*.co.uk"', tls, 'a name that the node chooses'],
    ['identity: "web-*.example.net"', tls, undefined],
    ['data: { identity: "*" }', tls, undefined],
    ['extensions: { a: b }', tls, undefined],
    ['identity: n1', `refuse: a, ${tls}`, 'ignores certificate'],
  ])('for a match on %s with %s', async (match, keys, warning) => {
    const { warnings } = await loaded(
      `data: nodes.csv\nprofiles: [{ name: a, match: { ${match} }, ${keys} }]`,
      csv,
    );
    expect(warnings).toEqual(warning === undefined ? [] : [expect.stringContaining(warning)]);
  });

  test('name the authorities that the site lacks', async () => {
    const yaml = oneProfile(tls, 'ssh_host_certificate: true').replace('"*"', 'n1');
    const features = { jwt: true, ed25519: true, upgrades: true, nodeCa: false, sshCa: false };
    expect((await loaded(yaml, {}, features)).warnings).toEqual([
      expect.stringContaining('there is no node CA'),
      expect.stringContaining('ssh_ca_key is not set'),
    ]);
  });

  test('name a profile that is never reached', async () => {
    const { warnings } = await loaded(
      `${oneProfile('defer: a')}  - { name: q, match: { identity: a }, defer: a }`,
    );
    expect(warnings).toEqual([
      'profiles.yaml, line 5: the profile q is never used, because p matches every node first',
    ]);
  });
});

test('names the limit if sources add up to more than a string can hold', async () => {
  const files = Array.from({ length: 40 }, (_, index) => `{ path: f${index}, source: s }`);
  await expect(loaded(oneProfile(`files: [${files}]`), { s: Buffer.alloc(2 ** 24) })).rejects.toThrow(
    'the limit is 16 MiB',
  );
});

test('warns about usage only if Vault signs', async () => {
  const yaml = oneProfile('certificates: [{ bundle: /a }, { bundle: /b, usage: client }]').replace('*', 'n1');
  const features = { jwt: true, ed25519: true, upgrades: true, nodeCa: true, sshCa: true };
  expect((await loaded(yaml, {}, features)).warnings).toEqual([]);
  expect((await loaded(yaml, {}, { ...features, vault: true })).warnings).toEqual([
    expect.stringContaining("Vault's role"),
  ]);
});
