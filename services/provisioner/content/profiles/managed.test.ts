import { expect, test } from 'vitest';
import { loaded, oneProfile, replyFor } from '../../../../test/support/profiles.ts';
import { parseReply } from '../helper/reply.ts';

const sha256 = 'AB'.repeat(32);
const service = (...lines: string[]) =>
  oneProfile(
    'files: [{ path: a, content: b }]',
    'services:',
    '  my-app:',
    '    paths: /etc/app',
    ...lines.map((line) => `    ${line}`),
  );

test('parts and the profile add up, and vars and cells are inserted', async () => {
  const { set } = await loaded(
    `data: nodes.csv
parts:
  site:
    discovery: "{{ data.region }}.example.net"
    agent_release:
      version: "{{ vars.version }}"
      arm64: { url: "https://example.net/agent-{{ vars.version }}.tar.gz", sha256: ${sha256} }
    services:
      ssh: { paths: /etc/ssh, activate: old }
      app:
        paths: [/etc/app]
        activate: |
          set -e
          {{ vars.reload }} {{ identity }}
${oneProfile('include: site', 'vars: { version: 1.10.0, reload: "a && b" }', 'files: [{ path: a, content: b }]', 'services: { ssh: { paths: /etc/ssh, activate: true } }')}`,
    { 'nodes.csv': 'identity,region\nn1,eu\n' },
  );
  expect(replyFor(set)?.managed).toEqual({
    services: {
      app: { paths: ['/etc/app'], activate: 'set -e\na && b n1\n' },
      ssh: { paths: ['/etc/ssh'], activate: 'true' },
    },
    discovery: ['eu.example.net:7410'],
    agent_release: {
      version: '1.10.0',
      arm64: { url: 'https://example.net/agent-1.10.0.tar.gz', sha256: sha256.toLowerCase() },
    },
  });
});

test.each([
  ['{{ facts.hostname }}', /line 8: services cannot use facts or labels/],
  ['{% assign x = labels %}{{ x.role }}', /cannot use facts or labels/],
  ['{% if labels.a %}a{% else %}b{% endif %}', /cannot use facts or labels/],
  ['{{ secrets.a }}', /secret/],
])('a hook cannot have %s', async (template, message) => {
  await expect(loaded(service(`activate: "echo ${template}"`))).rejects.toThrow(message);
});

test.each(['{{ data.x }}', '{{ rows.first.x }}', '{{ extensions.x }}'])(
  '%s cannot add shell syntax',
  async (template) => {
    const { set } = await loaded(`data: nodes.csv\n${service(`activate: "echo ${template}"`)}`, {
      'nodes.csv': 'identity,x\nn1,a; reboot\n',
    });
    expect(() => replyFor(set, { extensions: { x: '$(reboot)' } })).toThrow(
      /line 9: .*may have only letters/,
    );
  },
);

test.each([
  [service('activte: x'), /line 8.*unknown key.*activate/],
  [
    service().replace('/etc/app', 'etc/app'),
    /line 7: services\.my-app\.paths\[0\]: expected an absolute directory/,
  ],
  [service().replace('my-app', '1st'), /line 6: services\.1st: expected a name/],
  [`${service()}    discovery: "a b"\n`, /line 8: discovery\[0\]: expected a host name/],
  [`${service()}    agent_release: { version: 0.5.0 }\n`, /agent_release: expected an archive/],
  [
    `${service()}    agent_release: { version: v1.2, amd64: { url: "http://a", sha256: ${sha256} } }\n`,
    /a version such as/,
  ],
  [
    `${service()}    agent_release: { version: 0.5.0, amd64: { url: "ftp://a", sha256: ${sha256} } }\n`,
    /amd64\.url: expected an http/,
  ],
])('a mistake is reported with its place: %#', async (yaml, message) => {
  await expect(loaded(yaml)).rejects.toThrow(message);
});

test("a helper's own keys of the same names are ignored, and so are empty settings", () => {
  const managedOf = (reply: object) => parseReply(JSON.stringify(reply)).managed;
  expect(managedOf({ services: { a: { paths: ['/a'] } }, discovery: 'a' })).toBeUndefined();
  expect(managedOf({ managed_agent: { services: {}, discovery: null } })).toBeUndefined();
  expect(managedOf({ managed_agent: { discovery: 'a' } })).toEqual({ discovery: ['a:7410'] });
  expect(() => managedOf({ managed_agent: { managed: true } })).toThrow(
    /^managed_agent: has the unknown key "managed"/,
  );
});

test.each([
  ['0.6.0', 1],
  ['0.7.0', 0],
])('the agent_release %s gets %i warnings', async (version, count) => {
  const release = `agent_release: { version: ${version}, amd64: { url: "http://a", sha256: ${sha256} } }`;
  const { warnings } = await loaded(`${service()}    ${release}\n`);
  expect(warnings.filter((each) => each.includes('agent_release'))).toHaveLength(count);
});
