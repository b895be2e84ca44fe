// Tests node records with a real provisioner, a fake discovery service and fake nodes, across restarts.

import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { until } from '../../cli/demo/launch/until.ts';
import type { ProvisionerApp } from '../../services/provisioner/app.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { eventMessage, wireNode } from '../support/fakes/fake-discovery.ts';
import { type SlipwayOptions, slipway } from '../support/fakes/fake-terminal.ts';
import { contractClient } from './provisioner-client.ts';
import { provisionedEvent, Site, sighting, startDiscovery, startNodes } from './provisioner-support.ts';

function run(app: ProvisionerApp, argv: readonly string[], options: SlipwayOptions = {}) {
  return slipway([...argv, '--insecure', '--provisioner', app.addresses.api ?? ''], options);
}

async function json(app: ProvisionerApp, ...argv: readonly string[]) {
  return JSON.parse((await run(app, [...argv, '--json'])).out);
}

/** Starts a provisioner with one node that is not sighted yet. */
async function setUp(reply?: string) {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  if (reply !== undefined) site.write('helper.sh', `#!/bin/sh\ncat >/dev/null\n${reply}\n`);
  const node = nodes.add('n1.example.net');
  const app = await site.start([discovery.address]);
  await discovery.watched(1);
  const logged = (name: string) => site.line(({ event }) => event === name);
  const runOnce = async () => {
    site.lines.length = 0;
    discovery.send(sighting(nodes, node));
    await logged('run_finished');
  };
  const restart = async (settings = {}, whileStopped = () => {}) => {
    await app.stop();
    whileStopped();
    site.lines.length = 0;
    const next = await site.start([discovery.address], settings);
    await discovery.watched(2);
    return next;
  };
  const loseJournal = () => rmSync(join(site.folder, 'data/nodes.journal'));
  return { site, discovery, nodes, node, app, logged, runOnce, restart, loseJournal };
}

it.each(
  [
    { wait: 'a deferral', reply: `echo '{"defer": true, "retry_after": "1h"}'`, runs: 1, failures: 0 },
    { wait: 'a backoff', reply: 'exit 1', runs: 3, failures: 3 },
  ].flatMap((each) => [
    { ...each, source: 'the journal' },
    { ...each, source: 'the event log' },
  ]),
)('restores $wait from $source, until an operator ends it', async ({ reply, runs, failures, source }) => {
  const { discovery, nodes, node, app, logged, runOnce, restart, loseJournal } = await setUp(reply);
  for (let index = 0; index < runs; index += 1) await runOnce();
  const [{ state, reason, nextRetryAt }] = (await json(app, 'fleet')).records;
  const next = await restart({}, source === 'the journal' ? undefined : loseJournal);
  node.calls.length = 0;
  discovery.send(sighting(nodes, node));
  const host = await until(async () => (await json(next, 'hosts')).hosts[0], {
    what: 'a host',
    timeoutMs: 30_000,
  });
  expect(host).toMatchObject({ state: 'HOST_STATE_BACKING_OFF', failuresInARow: failures });
  expect(Math.abs(Date.parse(host.stateUntil) - Date.parse(nextRetryAt))).toBeLessThan(5_000);
  expect((await json(next, 'fleet')).records).toMatchObject([
    { state, reason, consecutiveFailures: failures },
  ]);
  expect(node.calls).toEqual([]);

  expect(await run(next, ['provision', node.identity])).toMatchObject({ code: 0 });
  expect(await logged('run_finished')).toMatchObject({ failures_in_row: failures === 0 ? 0 : failures + 1 });
});

it('shows a released node with its labels, and provisions it at its recorded address', async () => {
  const { site, discovery, nodes, node, app, logged, restart } = await setUp(
    `printf 'no \\033[31m db' >&2; exit 1`,
  );
  const { identity, bootId } = node;
  const labels = { rack: 'r1' };
  discovery.send(
    eventMessage({ node: wireNode({ identity, bootId, address: nodes.addressOf(node), labels }) }),
  );
  await logged('run_finished');
  expect((await json(app, 'hosts')).hosts).toEqual([]);
  const { out } = await run(app, [
    'fleet',
    '--verbose',
    '--label',
    'rack=r1',
    '--match',
    'N?.*',
    '--reason',
    'helper-exit',
  ]);
  expect(out).toMatch(
    /^1 node: 1 failed; 1 failing\n {2}1 HELPER_EXIT .+\n\nIDENTITY .+\nn1\.example\.net +failing +failed .+ 1\.0\.0 .+ db\n$/,
  );
  expect(out).not.toContain('\u001b');
  expect((await run(app, ['fleet', '--sort', 'version'])).out).toMatch(
    /^1 node: 1 failing\n\nIDENTITY +HEALTH +VERSION +SUMMARY\nn1\.example\.net +failing +1\.0\.0 +\w.+\n$/,
  );
  expect(await run(app, ['fleet', '--label', 'rack=r2'])).toEqual({
    code: 0,
    out: '',
    err: 'no nodes match\n',
  });

  const next = await restart();
  site.write('helper.sh', `#!/bin/sh\ncat >/dev/null\necho '{"configuration": {"a": "b"}}'\n`);
  expect(await run(next, ['provision', identity])).toMatchObject({ code: 0 });
  await logged('run_finished');
  const record = { state: 'NODE_STATE_AWAITING_CONFIRMATION', reason: '', labels };
  expect((await json(next, 'fleet')).records).toMatchObject([record]);
});

it('times out a confirmation that was pending at a restart, and accepts a late one', async () => {
  const { discovery, nodes, node, logged, runOnce, restart } = await setUp();
  await runOnce();
  const next = await restart({ confirm_timeout: '1s' });
  node.calls.length = 0;
  discovery.send(sighting(nodes, node));
  await logged('confirmation_missed');
  expect(node.calls).toEqual([]);
  const missed = { state: 'NODE_STATE_FAILED', reason: 'CONFIRMATION_MISSED' };
  expect((await json(next, 'fleet')).records).toMatchObject([missed]);
  node.bootNumber += 1;
  discovery.send(provisionedEvent(nodes, node));
  expect(await logged('node_confirmed')).toMatchObject({ on_its_own_word: false });
  const confirmed = { state: 'NODE_STATE_CONFIRMED', reason: '', bootId: node.bootId };
  expect((await json(next, 'fleet')).records).toMatchObject([confirmed]);
});

it('follows a node whose configured boot reports to another discovery instance', async () => {
  const [site, nodes] = [new Site(), await startNodes()];
  const [first, second] = [await startDiscovery(), await startDiscovery()];
  const node = nodes.add('n1.example.net');
  const app = await site.start([first.address, second.address]);
  await Promise.all([first.watched(1), second.watched(1)]);
  first.send(sighting(nodes, node));
  await site.line(({ event }) => event === 'run_finished');
  node.bootNumber += 1;
  second.send(provisionedEvent(nodes, node));
  await expect
    .poll(async () => (await json(app, 'fleet')).records)
    .toMatchObject([{ state: 'NODE_STATE_CONFIRMED', bootId: node.bootId }]);
});

it('warns once and marks the event if a confirmed node returns without a request', async () => {
  const { discovery, nodes, node, logged, runOnce, restart } = await setUp();
  await runOnce();
  const { runId } = node;
  node.bootNumber += 1;
  discovery.send(provisionedEvent(nodes, node));
  await logged('node_confirmed');
  const next = await restart();
  for (let boots = 0; boots < 2; boots += 1) {
    node.bootNumber += 1;
    await runOnce();
    if (boots === 0)
      expect(await logged('unexpected_return')).toMatchObject({ level: 'warn', confirmed_run_id: runId });
  }
  expect((await json(next, 'fleet')).records[0].unexpectedReturnAt).toBeDefined();
  const { events } = await json(next, 'events', '--type', 'host-queued');
  const marks = events.map(
    ({ hostQueued }: { hostQueued: { unexpectedReturn?: true } }) => hostQueued.unexpectedReturn,
  );
  expect(marks).toEqual([undefined, true, undefined]);
});

it('prints the totals when they change under --watch', async () => {
  const { app, runOnce } = await setUp();
  const stop = new AbortController();
  const onOut = (out: string) => {
    if (out.endsWith('0 nodes\n')) void runOnce();
    if (out.includes('1 awaiting confirmation')) stop.abort();
  };
  const { code, out } = await run(app, ['fleet', '--watch', '-v'], { stop: stop.signal, onOut });
  expect(code).toBe(0);
  expect(out).toMatch(/^\S+ {2}0 nodes\n(.+\n)*\S+ {2}1 node: 1 awaiting confirmation; 1 waiting\n$/);
});

it.each([
  [['fleet', '--match', 'web[!1]'], 'Expected a glob, but "[!1]" is not allowed'],
  [['identity', 'approve', '--match', 'web[!1]'], 'Expected a glob, but "[!1]" is not allowed'],
  [['fleet', '--exclude', 'web[12]'], 'cannot have a set'],
  [
    ['fleet', '--finding', 'outdatd'],
    '--finding: "OUTDATD" is not the code of a finding; did you mean OUTDATED?',
  ],
  [['fleet', '--reason', ''], 'is not a reason; the reasons are '],
  [['fleet', '--reason', 'helper-exit,helper-exti'], 'is not a reason; did you mean HELPER_EXIT?'],
  [['fleet', '--label', 'a=\u0000'], 'without control characters'],
  [['shutdown', '--match', '', '--yes'], 'Expected a pattern'],
  [['shutdown', '--label', '__proto__=x', '--yes'], 'is not a label name'],
  [['shutdown', '--yes'], 'needs a node'],
  [['restart', '--all', '--address', '127.0.0.1:1'], 'applies only to one ID'],
])('rejects %j', async (argv, message) => {
  const { app } = await setUp();
  expect(await run(app, argv)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

it('filters by a glob with a set', async () => {
  const { app, runOnce } = await setUp();
  await runOnce();
  expect((await json(app, 'fleet', '--match', 'N[12].*')).records).toHaveLength(1);
  expect((await json(app, 'fleet', '--match', 'n[2-9].*')).records).toEqual([]);
});

/** The data_dir of release 0.1.0, after it confirmed three nodes and could not reach a fourth. */
function releasedDataDir(): Site {
  const site = new Site();
  const source = join(import.meta.dirname, 'testdata/data-dir-0.1.0');
  mkdirSync(join(site.folder, 'data/events'), { recursive: true });
  writeFileSync(
    join(site.folder, 'data/events/data.mdb'),
    gunzipSync(readFileSync(join(source, 'data.mdb.gz'))),
  );
  copyFileSync(join(source, 'events.head'), join(site.folder, 'data/events.head'));
  return site;
}

const releasedRecords = [
  { identity: 'node-00001-healthy.swarm.local', state: 'NODE_STATE_CONFIRMED' },
  { identity: 'node-00002-healthy.swarm.local', state: 'NODE_STATE_CONFIRMED' },
  { identity: 'node-00003-dead.swarm.local', state: 'NODE_STATE_FAILED', reason: 'UNREACHABLE' },
  { identity: 'node-00004-healthy.swarm.local', state: 'NODE_STATE_CONFIRMED' },
];

it('opens a data_dir of release 0.1.0 with all its events, and lists its nodes', async () => {
  const settings = { site: 'lab', events: { max_age: '36500d' } };
  const app = await releasedDataDir().start([(await startDiscovery()).address], settings);
  expect((await json(app, 'events', '--earliest')).events).toHaveLength(32);
  expect((await json(app, 'fleet')).records).toMatchObject(releasedRecords);
});

it('builds the records before retention removes events that expired while it was stopped', async () => {
  const clock = { ...systemClock, now: () => Date.UTC(2200, 0, 1) + Math.round(performance.now()) };
  const app = await releasedDataDir().start([(await startDiscovery()).address], { site: 'lab' }, clock);
  expect((await json(app, 'fleet')).records).toMatchObject(releasedRecords);
  const { runs } = await contractClient(app)('GetHost', { identity: 'node-00003-dead.swarm.local' });
  expect(runs).toMatchObject([{ reason: 'UNREACHABLE', earlier: true }]);
});
