import { expect, it, vi } from 'vitest';
import type { RunId } from '../../../../shared/model/identity.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { Metrics } from '../../../../shared/telemetry/metrics.ts';
import { watchOf } from '../../../../test/support/diagnosis.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { identity } from '../../../../test/support/node-events.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { HealthCache } from '../selection/health-cache.ts';
import { createNodeMetrics } from './nodes.ts';

/** Each node has its state, and the seconds until its credentials expire. They were issued an hour ago. */
function started(nodes: readonly [NodeRecord['state'], number?][]) {
  const clock = new FakeClock();
  const records = nodes.map(([state, seconds], index) =>
    nodeRecord(`n${index}`, {
      state,
      firstSeenAt: clock.now() - 3_600_000,
      credentialExpiresAt: seconds && clock.now() + seconds * 1000,
    }),
  );
  const metrics = new Metrics({ site: 'lab', service: 'provisioner', processMetrics: false });
  const [all, warn] = [vi.fn(() => records), vi.fn()];
  const get = (name: string) => records.find((record) => record.identity === name);
  const owned = { all, get, size: records.length, partitions: [] };
  const closed = new AbortController();
  const close = () => closed.abort();
  const { publish } = createNodeMetrics({
    signal: closed.signal,
    metrics,
    health: new HealthCache({ records: owned, site: watchOf(clock), clock }),
    clock,
    log: { ...silentLogger(), warn },
  });
  const scrape = async () =>
    (await metrics.registry.metrics())
      .replaceAll(/slipway_provisioner_|,site="lab"|\{site="lab"\}/g, '')
      .split('\n');
  return { clock, records, all, warn, close, publish, scrape };
}

it('counts states and credentials in one pass, and ignores the credentials of shut-down nodes', async () => {
  const { scrape, all } = started([
    ['CONFIRMED', -5],
    ['CONFIRMED', 60],
    ['CONFIRMED', 3_600],
    ['SHUT_DOWN', -100],
    ['WAITING'],
  ]);
  expect(await scrape()).toEqual(
    expect.arrayContaining([
      'nodes{state="CONFIRMED"} 3',
      'nodes{state="SHUT_DOWN"} 1',
      'nodes{state="WAITING"} 1',
      'nodes{state="FAILED"} 0',
      'node_credential_expiry_seconds -5',
      'nodes_expiring 1',
      'nodes_expired 1',
    ]),
  );
  expect(all).toHaveBeenCalledOnce();
});

it('has no expiry without credentials', async () => {
  expect(await started([['CONFIRMED']]).scrape()).toContain('node_credential_expiry_seconds +Inf');
});

it('warns once a minute while credentials are expired, also without scrapes', async () => {
  const { clock, warn, scrape, close } = started([['CONFIRMED', 90]]);
  await clock.advance(60_000);
  expect(warn).not.toHaveBeenCalled();
  await clock.advance(70_000);
  await scrape();
  expect(warn.mock.calls).toEqual([[{ event: 'node_credentials_expired', count: 1 }, expect.any(String)]]);
  await clock.advance(60_000);
  close();
  await clock.advance(600_000);
  expect(warn).toHaveBeenCalledTimes(2);
});

it('counts each update and renewal when it has a result', async () => {
  const { publish, scrape } = started([]);
  for (const event of [
    { type: 'UPDATE_STARTED', renewal: true },
    { type: 'UPDATE_FINISHED', renewal: false, state: 'FAILED', reason: 'CANCELLED' },
    { type: 'UPDATE_FINISHED', renewal: true, state: 'SENT' },
    { type: 'UPDATE_CONFIRMED', renewal: true },
    { type: 'UPDATE_FINISHED', renewal: true, state: 'FAILED' },
    { type: 'UPDATE_FAILED', renewal: true, reason: 'ACTIVATION_FAILED' },
    { type: 'UPDATE_FINISHED', renewal: false, state: 'UNCHANGED' },
    { type: 'UPDATE_FAILED', renewal: false, reason: 'ROLLBACK_FAILED' },
  ])
    publish(event as ProvisioningEvent);
  expect((await scrape()).filter((line) => /^updates_total.* [1-9]$/.test(line)).sort()).toEqual([
    'updates_total{kind="RENEWAL",result="CONFIRMED"} 1',
    'updates_total{kind="RENEWAL",result="FAILED"} 2',
    'updates_total{kind="UPDATE",result="ROLLBACK_FAILED"} 1',
    'updates_total{kind="UPDATE",result="UNCHANGED"} 1',
    'updates_total{kind="UPDATE",result="WITHDRAWN"} 1',
  ]);
});

it('counts conditions, clones and unusable credentials', async () => {
  const { scrape, records, clock } = started([]);
  const runId = 'r1' as RunId;
  const installation = {
    runId,
    configurationId: runId,
    source: 'FILES',
    credentials: [{ kind: 'TLS_CERTIFICATE', state: 'MISSING' }],
    modifiedPaths: [],
    modifiedCount: 0,
  } as const;
  const record = nodeRecord('n1', {
    state: 'CONFIRMED',
    updatedBy: runId,
    installation,
    assessment: { condition: 'CURRENT', message: '' },
    checkIn: { at: clock.now() - 3 * 3_600_000, trustedCas: [], caStatement: 0 },
    conflict: { at: clock.now(), address: 'a:1', newcomerAddress: 'b:1' },
  });
  records.push(record, {
    ...record,
    identity: identity('n2'),
    conflict: undefined,
    checkIn: { at: clock.now(), trustedCas: [], caStatement: 0 },
  });
  expect(await scrape()).toEqual(
    expect.arrayContaining([
      'nodes_by_condition{condition="OUTDATED"} 2',
      // The first node has stopped checking in.
      'nodes_not_current{reason="OUTDATED"} 1',
      'nodes_cloned 1',
      'nodes_with_unusable_credentials 2',
    ]),
  );
});
