// Tests `slipway fleet --format` from the real handler to the real Ansible and Prometheus.

import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { listNodeRecords } from '../../services/provisioner/api/node-records.ts';
import type { NodeRecord } from '../../services/provisioner/model/node-record.ts';
import { MemoryRecordStore } from '../../services/provisioner/state/store/local/memory-record-store.ts';
import type { ListNodeRecordsRequest } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { newBootId, newRunId } from '../../shared/model/identity.ts';
import { sourcesOf } from '../support/diagnosis.ts';
import { answering, startFakeServices } from '../support/fakes/fake-provisioner.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';
import { nodeRecord } from '../support/node-records.ts';
import { hasPrometheus, startPrometheusWith } from '../support/queries/prometheus.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const hasAnsible = spawnSync('sh', ['-c', 'command -v ansible-inventory']).status === 0;
if (!hasAnsible) process.stderr.write('skipping the Ansible tests: install ansible-core\n');

const confirmed = { at: 1, runId: newRunId(), bootId: newBootId() };
const node = (name: string, over: Partial<NodeRecord> = {}) =>
  nodeRecord(name, { state: 'CONFIRMED', confirmed, ...over });

/** Returns a function that runs `slipway fleet` with flags. */
async function site(records: NodeRecord[], { failsAfter = '\uffff' } = {}) {
  const store = new MemoryRecordStore();
  await store.write({ records, position: { logId: '', sequence: 0 }, partitions: [] });
  const list = store.list.bind(store);
  store.list = (filter, after, limit) =>
    after > failsAfter ? Promise.reject(new Error('the database is down')) : list(filter, after, limit);
  const { handler } = answering((request: ListNodeRecordsRequest) =>
    listNodeRecords(sourcesOf(store), request),
  );
  const { address } = await startFakeServices({ fleet: { listNodeRecords: handler } });
  const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: address };
  return (flags: string) => slipway(['fleet', ...flags.split(' ')], { env });
}

function targetsIn({ out }: { readonly out: string }): string[] {
  return JSON.parse(out).flatMap(({ targets }: { targets: string[] }) => targets);
}

/** Runs an Ansible program with the inventory, and expects no warning. */
async function ansible(program: string, inventory: string, ...args: string[]): Promise<string> {
  const home = temporaryDirectory();
  writeFileSync(join(home, 'inventory.yaml'), inventory);
  const { stdout, stderr } = await promisify(execFile)(program, ['-i', 'inventory.yaml', ...args], {
    cwd: home,
    env: { PATH: process.env.PATH, HOME: home, LC_ALL: 'C.UTF-8' },
  });
  expect(stderr).not.toContain('WARNING]');
  return stdout;
}

test('exports the nodes that were confirmed, and others only by state or reason', async () => {
  const fleet = await site([
    node('confirmed', { labels: { zone: 'eu' } }),
    node('reconfirmed', { confirmed: undefined }),
    node('reprovisioning', { state: 'RUNNING' }),
    node('stopped', { state: 'SHUT_DOWN' }),
    node('refused', { state: 'REFUSED', reason: 'NODE_REFUSED' }),
    node('refused-and-retried', { state: 'RUNNING', reason: 'NODE_REFUSED' }),
    node('retired', { state: 'SHUT_DOWN', reason: 'NODE_RETIRED' }),
    nodeRecord('new', { state: 'FAILED', reason: 'HELPER_EXIT' }),
  ]);
  const all = await fleet('--format prometheus');
  expect(targetsIn(all)).toEqual([
    'confirmed:9100',
    'reconfirmed:9100',
    'reprovisioning:9100',
    'stopped:9100',
  ]);
  expect(all.err).toContain('never confirmed: 4');
  for (const [filter, targets] of Object.entries({
    '--state failed,refused': ['new:1'],
    '--reason HELPER_EXIT,NODE_RETIRED': ['new:1'],
    '--label zone=eu': ['confirmed:1'],
    '--match st*': ['stopped:1'],
    '--match none': [],
  }))
    expect(targetsIn(await fleet(`--format prometheus --port 1 ${filter}`))).toEqual(targets);
});

test('uses an IP address only on request, and only if no other node has it', async () => {
  const addresses = {
    a: '192.0.2.1:7430',
    b: '[2001:db8::1]:0',
    c: '192.0.2.9:0',
    d: '192.0.2.9:0',
    e: 'elsewhere.example.net:7430',
    f: '',
  };
  const fleet = await site(Object.entries(addresses).map(([name, address]) => node(name, { address })));
  expect((await fleet('--format ansible')).out).not.toContain('ansible_host');
  const printed = await fleet('--format prometheus --target address --port 80');
  expect(targetsIn(printed)).toEqual(['192.0.2.1:80', '[2001:db8::1]:80', 'c:80', 'd:80', 'e:80', 'f:80']);
  expect(printed.err).toContain('"c", "d", "e", "f"');
});

test('prints all pages, or nothing if one fails', async () => {
  const records = Array.from({ length: 2_500 }, (_, index) => node(`n${1_000 + index}`));
  const [whole, failing] = [await site(records), await site(records, { failsAfter: 'n2500' })];
  for (const format of ['ansible', 'prometheus']) {
    expect(new Set((await whole(`--format ${format}`)).out.match(/\bn\d{4}\b/g)).size).toBe(2_500);
    const { code, ...printed } = await failing(`--format ${format}`);
    expect(code).not.toBe(0);
    expect(printed).toEqual({ out: '', err: expect.stringContaining('the database is down') });
  }
});

test('fails if two profiles would share an Ansible group', async () => {
  const fleet = await site([node('a', { profile: 'web-eu' }), node('b', { profile: 'web.eu' })]);
  const err = expect.stringContaining('"web-eu", "web.eu"');
  expect(await fleet('--format ansible')).toEqual({ code: 1, out: '', err });
});

test.each([
  ['--format nagios', 'ansible, prometheus'],
  ['--format ansible --limit 5', '--limit'],
  ['--format ansible --sort since', '--sort'],
  ['--format ansible --json', '--json'],
  ['--format ansible --port 22', '--port needs --format prometheus'],
  ['--format prometheus --port 65536', 'from 1 to 65535'],
  ['--target address', '--target needs --format'],
])('rejects %s', async (flags, message) => {
  const fleet = await site([]);
  expect(await fleet(flags)).toEqual({ code: 2, out: '', err: expect.stringContaining(message) });
});

test.skipIf(!hasAnsible)(
  'ansible-inventory finds each node in its group, and none with a reserved name',
  async () => {
    const reserved = ['127.0.0.1', 'all', 'localhost', 'profile_db', 'ungrouped'];
    const fleet = await site([
      node('web-1', { profile: 'web [1:3]', address: '[2001:db8::1]:0', labels: { __ansible_vault: 'x' } }),
      node('010', { profile: 'all', address: '192.0.2.1:7430' }),
      node('no', { labels: { ansible_host: 'elsewhere' } }),
      ...reserved.map((name) => node(name, { profile: 'all' })),
    ]);
    const { out, err } = await fleet('--format ansible --target address');
    const { _meta: meta, all: _, ...groups } = JSON.parse(await ansible('ansible-inventory', out, '--list'));
    expect(groups).toEqual({
      profile_all: { hosts: ['010'] },
      profile_web__1_3_: { hosts: ['web-1'] },
      ungrouped: { hosts: ['no'] },
    });
    expect(meta.hostvars['web-1']).toEqual({
      ansible_host: '2001:db8::1',
      slipway: expect.anything(),
      slipway_labels: {},
    });
    expect(Object.keys(meta.hostvars.no)).toEqual(['slipway', 'slipway_labels']);
    expect(err).toContain(`Ansible reserves their names: "${reserved.join('", "')}"`);
    expect(err).toContain('"__ansible_vault"');

    const empty = await fleet('--format ansible --match none');
    expect(JSON.parse(await ansible('ansible-inventory', empty.out, '--list'))._meta.hostvars).toEqual({});
  },
);

test.skipIf(!hasAnsible)("ansible keeps a node's text as it is", async () => {
  const labels = {
    sum: '{{ 6 * 7 }}',
    '{{ 7 * 8 }}': '{% if true %}yes{% endif %}',
    ansible_connection: 'ssh',
    '<<': '1.10',
    odd: '"}, \\ #\u2028\uffff é 🚢',
  };
  const fleet = await site([node('web-1', { profile: 'web', version: '{{ 8 * 9 }}', labels })]);
  const { out } = await fleet('--format ansible');
  const message = { msg: ['{{ slipway.version }}', '{{ slipway_labels | dict2items }}', '{{ 1 + 1 }}!'] };
  const args = ['profile_web', '--connection', 'local', '-m', 'debug', '-a', JSON.stringify(message)];
  const printed = await ansible('ansible', out, ...args);
  const items = Object.entries(labels).map(([key, value]) => ({ key, value }));
  expect(JSON.parse(printed.replace('web-1 | SUCCESS =>', '')).msg).toEqual([
    '{{ 8 * 9 }}',
    expect.arrayContaining(items),
    '2!',
  ]);
});

test.skipIf(!hasPrometheus())(
  "Prometheus scrapes the nodes, whose labels change none of Prometheus's own",
  async () => {
    const exporter = createServer((_request, response) =>
      response.setHeader('content-type', 'text/plain; version=0.0.4').end('answer 42\n'),
    ).listen(0, '127.0.0.1');
    onTestFinished(() => void exporter.close());
    await once(exporter, 'listening');
    const { port } = exporter.address() as AddressInfo;
    const labels = {
      job: 'j',
      instance: 'i',
      __address__: '127.0.0.1:1',
      '1 é': '"é"',
      'a.b': '1',
      'a-b': '2',
    };
    const fleet = await site([
      node('web-1', { profile: 'web', address: '127.0.0.1:0', labels }),
      node('localhost', { labels: { 'a.b': '3' } }),
    ]);
    const { out, err } = await fleet(`--format prometheus --target address --port ${port}`);
    expect(err).toMatch(/"a.b", "a.b" all become slipway_label_a_b/);
    const file = join(temporaryDirectory(), 'nodes.json');
    writeFileSync(file, out);

    const query = await startPrometheusWith({
      scrape_configs: [{ job_name: 'nodes', file_sd_configs: [{ files: [file] }] }],
    });
    await expect.poll(() => query('answer')).toHaveLength(2);
    const common = { __name__: 'answer', job: 'nodes' };
    expect((await query('answer')).map((sample) => sample.labels)).toEqual(
      expect.arrayContaining([
        { ...common, instance: `localhost:${port}`, slipway_node: 'localhost', slipway_label_a_b: '3' },
        {
          ...common,
          instance: `127.0.0.1:${port}`,
          slipway_node: 'web-1',
          slipway_profile: 'web',
          slipway_label_job: 'j',
          slipway_label_instance: 'i',
          slipway_label___address__: '127.0.0.1:1',
          slipway_label_1__: '"é"',
        },
      ]),
    );
  },
);
