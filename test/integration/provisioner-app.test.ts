// Tests the provisioner's main flow, start-up errors, pause and shutdown with fake discovery and nodes.

import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { credentials, status } from '@grpc/grpc-js';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { EventType, ProvisioningEventServiceClient } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { callUnary } from '../../shared/grpc/client/call.ts';
import {
  metric,
  operator,
  provisionedEvent,
  Site,
  sighting,
  snapshotOf,
  startDiscovery,
  startNodes,
} from './provisioner-support.ts';

const timeoutMs = 5_000;
const pollOptions = { timeout: 60_000 };

describe('a provisioner', () => {
  it('provisions and confirms every node in the snapshot', async () => {
    const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
    const fleet = ['a', 'b', 'c'].map((name) => nodes.add(`${name}.example.net`));
    discovery.greet = snapshotOf(nodes, ...fleet);
    const app = await site.start([discovery.address]);
    for (const node of fleet) {
      await site.line(
        ({ msg, identity }) => msg === 'run finished: PROVISIONED' && identity === node.identity,
      );
      node.bootNumber += 1;
      discovery.send(provisionedEvent(nodes, node));
      const { msg } = await site.line(
        ({ event, identity }) => event === 'node_confirmed' && identity === node.identity,
      );
      // Operators' scripts match this text.
      expect(msg).toMatch(/^node came up/);
      expect(node.calls).toEqual(['Identify', 'GetInventory', 'Configure', 'Restart']);
      expect(JSON.parse(node.configurationJson)).toEqual({ 'plugin.choria.server.provision': 'false' });
    }
    expect(await metric(app, 'runs_total', 'PROVISIONED')).toBe(3);
    expect(await metric(app, 'confirmed_total')).toBe(3);
    expect(await metric(app, 'hosts', 'HELD')).toBe(3);
    expect(await metric(app, 'rpc_duration_seconds_count', 'Configure')).toBe(3);
    expect(await metric(app, 'helper_duration_seconds_count')).toBe(3);
    const ofRuns = site.lines.filter(({ level, run_id }) => level === 'info' && run_id !== undefined);
    const ends = ofRuns.filter(({ event }) => event === 'run_finished');
    expect(ends).toHaveLength(3);
    // Each run logs one more line, for its confirmation.
    expect(ofRuns).toHaveLength(6);
  });

  it('fails to start if data_dir is not writable', async () => {
    const site = new Site();
    site.write('file', '');
    await expect(site.start(['127.0.0.1:1'], { data_dir: `${site.folder}/file/data` })).rejects.toThrow(
      /data_dir.*\/file\/data/,
    );
  });

  it('serves its events after a restart', async () => {
    const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
    const node = nodes.add('a.example.net');
    discovery.greet = snapshotOf(nodes, node);
    const first = await site.start([discovery.address]);
    await site.line(({ msg }) => msg === 'run finished: PROVISIONED');
    await first.stop();
    const second = await site.start(['127.0.0.1:1']);
    const client = new ProvisioningEventServiceClient(
      second.addresses.api ?? '',
      credentials.createInsecure(),
    );
    onTestFinished(() => client.close());
    const request = { pageSize: 1000, pageToken: '', filter: undefined, newestFirst: false };
    const { events, gaps, logId } = await callUnary(client.listEvents.bind(client), request, { timeoutMs });
    expect(gaps).toEqual([]);
    expect(events.map(({ sequence }) => Number(sequence))).toEqual(events.map((_, index) => index + 1));
    const types = events.map(({ type }) => type);
    expect(types.slice(0, 2)).toEqual([EventType.HOST_QUEUED, EventType.RUN_STARTED]);
    expect(types).toContain(EventType.RUN_FINISHED);
    expect(await metric(second, 'events_log_sequence')).toBeGreaterThanOrEqual(events.length);
    const asked = operator(second);
    const { log } = await callUnary(asked.getStatus.bind(asked), {}, { timeoutMs });
    expect(log).toMatchObject({ logId, first: 1n, failing: false, lost: 0n });
  });

  it('switches to a new log ID if an older copy of the event log is restored', async () => {
    const site = new Site();
    const folder = join(site.folder, 'data/events');
    const copy = join(site.folder, 'copy');
    /** Starts the provisioner, emits two events and stops it. Returns the log status. */
    const pass = async () => {
      const app = await site.start(['127.0.0.1:1']);
      const client = operator(app);
      await callUnary(client.pause.bind(client), { message: '' }, { timeoutMs });
      await callUnary(client.resume.bind(client), { message: '' }, { timeoutMs });
      const written = await vi.waitFor(async () => {
        const { log } = await callUnary(client.getStatus.bind(client), {}, { timeoutMs });
        expect(log).toMatchObject({ uncommittedBytes: 0n });
        return log;
      }, pollOptions);
      await app.stop();
      return written;
    };
    const first = await pass();
    cpSync(folder, copy, { recursive: true });
    const second = await pass();
    expect(second).toMatchObject({ logId: first?.logId, last: 4n });
    rmSync(folder, { recursive: true });
    cpSync(copy, folder, { recursive: true });
    const third = await pass();
    expect(third).toMatchObject({ first: 1n, last: 4n });
    expect(third?.logId).not.toBe(first?.logId);
    const warning = await site.line(({ level, was_at }) => level === 'warn' && was_at !== undefined);
    expect(warning).toMatchObject({ last: 2, was_at: 4, log_id: third?.logId });
  });
});

describe('a pause', () => {
  it('cancels runs and survives a restart, and resuming triggers a discovery cycle', async () => {
    const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
    const [running, late] = [nodes.add('running.example.net'), nodes.add('late.example.net')];
    let answer = () => {};
    running.delays.set('GetInventory', new Promise((resolve) => (answer = resolve)));
    discovery.greet = snapshotOf(nodes, running);
    const first = await site.start([discovery.address]);
    await running.called('GetInventory');

    const client = operator(first);
    const paused = await callUnary(client.pause.bind(client), { message: 'maintenance' }, { timeoutMs });
    expect(paused.pause).toMatchObject({
      paused: true,
      byOperator: true,
      by: '127.0.0.1',
      message: 'maintenance',
    });
    await site.line(({ msg }) => msg === 'run finished: CANCELLED');
    answer();
    discovery.send(sighting(nodes, late));
    await vi.waitFor(async () => expect(await metric(first, 'sightings_total')).toBe(2), pollOptions);
    expect(await metric(first, 'hosts', 'QUEUED')).toBe(1);
    await first.stop();

    running.delays.clear();
    discovery.greet = snapshotOf(nodes, running, late);
    const second = await site.start([discovery.address]);
    await discovery.watched(2);
    expect(await metric(second, 'paused')).toBe(1);
    const again = operator(second);
    const resumed = await callUnary(again.resume.bind(again), { message: '' }, { timeoutMs });
    expect(resumed.pause).toMatchObject({ paused: false, since: undefined });
    await discovery.asked(1);
    for (const node of [running, late]) discovery.send(sighting(nodes, node));
    await Promise.all([running.called('Restart'), late.called('Restart')]);
    expect(running.calls.filter((call) => call === 'Configure')).toHaveLength(1);
  });

  it('rejects an overlong message', async () => {
    const app = await new Site().start(['127.0.0.1:1']);
    const client = operator(app);
    const call = callUnary(client.pause.bind(client), { message: 'x'.repeat(1025) }, { timeoutMs });
    await expect(call).rejects.toMatchObject({ code: status.INVALID_ARGUMENT, reason: 'ARGUMENT_INVALID' });
    expect(await metric(app, 'paused')).toBe(0);
  });
});

describe('a stop', () => {
  it('cancels runs before their point of no return and finishes those past it', async () => {
    const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
    const [early, late] = [nodes.add('early.example.net'), nodes.add('late.example.net')];
    let answer = () => {};
    early.delays.set('GetInventory', new Promise(() => {}));
    late.delays.set('Configure', new Promise((resolve) => (answer = resolve)));
    discovery.greet = snapshotOf(nodes, early, late);
    const app = await site.start([discovery.address]);
    await Promise.all([early.called('GetInventory'), late.called('Configure')]);
    const stopped = app.stop();
    await site.line(({ msg, identity }) => msg === 'run finished: CANCELLED' && identity === early.identity);
    answer();
    await stopped;
    expect(late.calls).toEqual(['Identify', 'GetInventory', 'Configure', 'Restart']);
    await site.line(({ msg, identity }) => msg === 'run finished: PROVISIONED' && identity === late.identity);
  });
});

describe('a provisioner whose data_dir is lost', () => {
  it.each([
    ['deleted', (dataDir: string) => rmSync(dataDir, { recursive: true })],
    [
      'replaced by a copy',
      (dataDir: string) => {
        cpSync(dataDir, `${dataDir}.copy`, { recursive: true });
        rmSync(dataDir, { recursive: true });
        cpSync(`${dataDir}.copy`, dataDir, { recursive: true });
      },
    ],
  ])('exits with 1 if it was %s', async (_how, lose) => {
    const site = new Site();
    const dataDir = join(site.folder, 'lost');
    const app = await site.start([(await startDiscovery()).address], { data_dir: dataDir });
    lose(dataDir);
    await app.stop();
    expect(app.exitCode).toBe(1);
    expect(site.lines).toContainEqual(
      expect.objectContaining({ event: 'stop_incomplete', events_lost: true }),
    );
  });
});
