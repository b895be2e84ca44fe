// Tests the CLI against a real provisioner and a real event service.

import { describe, expect, test } from 'vitest';
import { plain } from '../support/fakes/fake-event-log.ts';
import { type SlipwayResult, slipway } from '../support/fakes/fake-terminal.ts';
import { serveEvents } from './events-support.ts';
import { Site, snapshotOf, startDiscovery, startNodes } from './provisioner-support.ts';

interface Fixture {
  readonly site: Site;
  run(...argv: string[]): Promise<SlipwayResult>;
}

/** Starts a provisioner with one provisioned node and one that fails with NOT_PROVISIONING. */
async function setUp(): Promise<Fixture> {
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const [good, bad] = [nodes.add('good.example.net'), nodes.add('bad.example.net')];
  bad.answers.set('Identify', { provisioning: false });
  discovery.greet = snapshotOf(nodes, good, bad);
  const app = await site.start([discovery.address]);
  for (const node of [good, bad]) {
    await site.line(({ event, identity }) => event === 'run_finished' && identity === node.identity);
  }
  const env = { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: app.addresses.api ?? '' };
  return { site, run: (...argv) => slipway(argv, { env }) };
}

describe('slipway and a provisioner', () => {
  test('status, hosts, why and host show the results of runs', async () => {
    const { run } = await setUp();
    const status = await run('status', '--verbose');
    expect(status).toMatchObject({ code: 0, err: '' });
    expect(status.out).toMatch(/^ready +yes$/m);
    expect(status.out).toMatch(/^failed +1 run: 1 NOT_PROVISIONING$/m);
    const hosts = await run('hosts');
    expect(hosts.out).toMatch(/^good\.example\.net +held .*PROVISIONED/m);
    const failed = await run('why', 'bad.example.net');
    expect(failed).toMatchObject({ code: 0, err: '' });
    expect(failed.out).toMatch(/^bad\.example\.net is failing\..*provisioning mode/s);
    expect(failed.out.match(/What to do: /g)).toHaveLength(1);
    expect((await run('why', 'bad.example.net', '-v')).out).toMatch(/FAILED NOT_PROVISIONING +IDENTIFY/);
    const held = await run('why', 'good.example.net', '--verbose');
    expect(held.out).toMatch(/waiting for +the hold to end, in .*, at \d\d:\d\d:\d\d/);
    expect((await run('why', 'good.example.net')).out.split('\n').length).toBeLessThan(24);
    expect(JSON.parse((await run('host', 'good.example.net', '--json')).out)).toMatchObject({
      host: { identity: 'good.example.net', state: 'HOST_STATE_HELD', lastOutcome: 'OUTCOME_PROVISIONED' },
      runs: [{ outcome: 'OUTCOME_PROVISIONED' }],
    });
  });

  test('why exits with 3 for an unknown host', async () => {
    const { run } = await setUp();
    expect(await run('why', 'nobody.example.net')).toMatchObject({
      code: 3,
      out: '',
      err: expect.stringContaining('host nobody.example.net was not found'),
    });
  });

  test('pause shows in status and blocks provision until resume', async () => {
    const { run } = await setUp();
    expect((await run('pause', 'switch maintenance')).out).toMatch(/^paused: yes, .*: switch maintenance\n$/);
    expect((await run('status')).out).toMatch(/^Provisioning is paused.\n.*switch maintenance.$/m);
    expect(await run('provision', 'good.example.net')).toMatchObject({ code: 1, out: '' });
    expect(await run('resume')).toMatchObject({ code: 0, out: 'resumed\n' });
    expect((await run('status', '--verbose')).out).toMatch(/^paused +no$/m);
  });

  test('provision runs a held host again, and release removes it', async () => {
    const { run, site } = await setUp();
    expect(await run('provision', 'good.example.net')).toMatchObject({ code: 0 });
    const again = () =>
      site.lines.filter(({ event, identity }) => event === 'run_finished' && identity === 'good.example.net');
    await site.line(() => again().length >= 2);
    expect(await run('release', 'good.example.net')).toMatchObject({
      code: 0,
      out: expect.stringContaining('good.example.net is released; it was held'),
    });
    expect(await run('release', 'good.example.net')).toMatchObject({ code: 3 });
  });
});

describe('slipway events and the event service', () => {
  test('list and follow the same log, with gaps in the right positions', async () => {
    const { log, server } = await serveEvents();
    const argv = ['events', '--insecure', '--provisioner', server.address];
    log.append(plain(5));
    log.lose(2);
    log.append([{ type: 'PAUSED' }, { type: 'RUN_FINISHED', identity: 'n1.example.net' }]);
    log.removeUpTo(2);
    const gapsIn = (out: string) => out.match(/events? \d+ to \d+ are missing|event \d is missing/g);
    const { logId } = log;
    const all = await slipway([...argv, '--earliest']);
    expect(all).toMatchObject({ code: 0, err: '' });
    expect(all.out.trimEnd().split('\n')).toHaveLength(6);
    expect(gapsIn(all.out)).toEqual(['events 6 to 7 are missing']);
    const after = await slipway([...argv, '--after', `${logId}:0`]);
    expect(gapsIn(after.out)).toEqual(['events 1 to 2 are missing', 'events 6 to 7 are missing']);
    const filtered = await slipway([...argv, '--after', `${logId}:7`, '--type', 'run-finished', '--json']);
    expect(JSON.parse(filtered.out)).toMatchObject({ logId, events: [{ sequence: '9' }], gaps: [] });
    const newest = await slipway([...argv, '--last', '2']);
    expect(newest.out.match(/PAUSED|RUN_FINISHED|RUN_STARTED/g)).toEqual(['PAUSED', 'RUN_FINISHED']);
    expect(await slipway([...argv, '--after', `${logId}:90`])).toMatchObject({ code: 1, out: '' });

    const stop = new AbortController();
    const look = (printed: string) => void (printed.includes('"10"') && stop.abort());
    const following = slipway([...argv, '-f', '--after', `${logId}:8`, '--json'], {
      stop: stop.signal,
      onOut: look,
    });
    log.append([{ type: 'RESUMED' }]);
    const followed = await following;
    expect(followed).toMatchObject({ code: 0, err: `to resume from here: --after ${logId}:10\n` });
    expect(
      followed.out
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line).sequence),
    ).toEqual(['9', '10']);
  });
});
