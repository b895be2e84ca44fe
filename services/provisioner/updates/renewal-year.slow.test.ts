// Simulates a year of renewals with the real scheduling of the agent and the provisioner. Runs take no time, and only the
// check-ins of nodes that are due are delivered.

import { expect, test } from 'vitest';
import { planRenewal } from '../../../shared/agent/state/credential-times.ts';
import { type Identity, newRunId, type RunId } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import type { KeyFingerprint } from '../../../shared/trust/node-key.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { FakeRecords } from '../../../test/support/fakes/fake-records.ts';
import { FakeRun } from '../../../test/support/fakes/fake-runs.ts';
import type { SightedNode } from '../model/node-event.ts';
import { InstallationTracker } from './installations/tracker.ts';
import { Updater } from './updater.ts';

const [checkInMs, hourMs, dayMs] = [300_000, 3_600_000, 86_400_000];
const lifetimeMs = 30 * dayMs;
const isDownOn = (day: number) => day >= 100 && day < 107;

test('1,000 nodes keep valid credentials through restarts and a week of outage, and do not renew together', async () => {
  let seed = 34;
  const random = () => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
  const clock = new FakeClock();
  const records = new FakeRecords(clock);
  const [runId, nodeKey] = [newRunId(), 'SHA256:key' as KeyFingerprint];
  const issue = () =>
    planRenewal([{ issuedAt: clock.now(), expiresAt: clock.now() + lifetimeMs }], random) ?? expect.fail();
  // The whole fleet is provisioned at the same moment, which is the worst start.
  const nodes = Array.from({ length: 1_000 }, (_, index) => {
    const node = { identity: `n${index}` as Identity, ...issue(), offUntil: 0, hasReported: true };
    const confirmed = { at: clock.now(), runId };
    records.upsert(node.identity, () => ({
      state: 'CONFIRMED',
      confirmed,
      credentialExpiresAt: node.expiresAt,
    }));
    return { ...node, updateRunId: undefined as RunId | undefined };
  });
  const nodeOf = (identity: Identity) => nodes[Number(identity.slice(1))] ?? expect.fail();
  const perHour = new Map<number, number>();

  const startProvisioner = () => {
    const started = new Updater({
      renewalSite: () => ({ approvedCas: {}, isEnrolmentClosed: false, endsWithCa: () => false }),
      acknowledger: { add: () => {} },
      sightings: { upSince: () => 0 },
      reconnectTimeoutMs: 0,
      lateFailures: { count: async () => {} },
      profilesLoadedAt: () => 0,
      receivesReports: () => true,
      records: {
        get: records.get,
        update: records.update.bind(records),
        flushBriefly: async () => {},
        size: nodes.length,
      },
      bindingOf: () => ({ changedAt: 0, nodeKey }),
      tracker: new InstallationTracker({
        signal: new AbortController().signal,
        records: { get: records.get, update: records.update.bind(records) },
        deliveries: { list: async () => [] },
        inspector: { inspect: async () => expect.fail() },
        assessor: { enqueue: () => {} },
        ...{ logId: () => '', owns: () => true, events: records, clock, log: silentLogger() },
      }),
      startRun(task, update) {
        const run = new FakeRun(task);
        const hour = Math.floor(clock.monotonic() / hourMs);
        perHour.set(hour, (perHour.get(hour) ?? 0) + 1);
        Object.assign(nodeOf(task.node.identity), issue(), {
          updateRunId: update.runId,
          hasReported: false,
        });
        run.end({ kind: 'PROVISIONED', unsettled: false });
        return run;
      },
      ...{ owns: () => true, isPaused: () => false, confirmTimeoutMs: () => 2 * checkInMs, concurrency: 4 },
      ...{ events: records, clock, random, log: silentLogger() },
    });
    for (const record of records.all.values()) started.resume(record);
    return started;
  };

  let updater = startProvisioner();
  const expired = new Set<Identity>();
  let dueSoon = nodes;
  for (let elapsed = 0; elapsed < 365 * dayMs; elapsed += checkInMs) {
    const now = clock.now();
    const day = elapsed / dayMs;
    if (day % 3 === 0) {
      await updater.stop(0);
      updater = startProvisioner();
    }
    // Some machines are switched off past their expiry.
    if (day % 1 === 0)
      nodeOf(`n${Math.floor(random() * nodes.length)}` as Identity).offUntil = now + random() * 45 * dayMs;
    // Scanning every node at every step would take most of the test's time.
    if (elapsed % (6 * hourMs) === 0)
      dueSoon = nodes.filter((node) => node.renewAt <= now + 6 * hourMs || !node.hasReported);
    for (const node of dueSoon) {
      if (now < node.offUntil || (now < node.renewAt && node.hasReported)) continue;
      // A node that starts with expired credentials has two check-ins to renew them, once the provisioner is up.
      const startedIn = day - (now - node.offUntil) / dayMs;
      const canRenewSince = node.offUntil + (isDownOn(startedIn) ? (107 - startedIn) * dayMs : 0);
      const isExcused = node.expiresAt <= node.offUntil && now - canRenewSince < 2 * checkInMs;
      if (node.expiresAt <= now && !isExcused) expired.add(node.identity);
      if (isDownOn(day)) continue;
      const { identity, updateRunId, issuedAt, expiresAt } = node;
      const credentials = [{ kind: 'TLS_CERTIFICATE', state: 'INTACT', issuedAt, expiresAt }];
      const checkIn = {
        installation: { configurationId: runId, credentials, modifiedPaths: [], modifiedCount: 0 },
        updateRunId,
        renewalDue: now >= node.renewAt,
        routine: false,
        trustedCas: [],
        caStatement: 0,
      };
      node.hasReported = true;
      const sighted = { identity, bootId: '', nodeKey, checkIn } as unknown as SightedNode;
      updater.consider({ type: 'PROVISIONED', node: sighted, runId, configurationDigest: '' });
    }
    await clock.advance(checkInMs);
  }

  const counts = [...perHour.values()];
  const total = counts.reduce((sum, count) => sum + count, 0);
  expect([...expired]).toEqual([]);
  // The mean time between renewals is seven twelfths of the lifetime.
  expect(total).toBeGreaterThan(19_000);
  expect(total).toBeLessThan(21_000);
  // The outage leaves about 400 nodes due at once.
  expect(Math.max(...counts)).toBeLessThan(150);
  expect(
    Math.max(...[...perHour].filter(([hour]) => hour > 120 * 24).map(([, count]) => count)),
  ).toBeLessThan(20);
});
