// Property test: after any sightings, runs, operator commands, restarts and takeovers, GetHost and ListNodeRecords
// agree, the event log rebuilds each record, and the events' summaries mirror them. FC_RUNS and FC_SEED apply as in
// model.test.ts.

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { getHost } from '../../../services/provisioner/api/get-host.ts';
import { listNodeRecords } from '../../../services/provisioner/api/node-records.ts';
import { createHistoryLoader } from '../../../services/provisioner/api/recorded-events.ts';
import { ControlError } from '../../../services/provisioner/model/control-error.ts';
import type { NodeRecord } from '../../../services/provisioner/model/node-record.ts';
import { allPartitions } from '../../../services/provisioner/model/partition.ts';
import { takenOver } from '../../../services/provisioner/state/records/changes.ts';
import { NodeRecords } from '../../../services/provisioner/state/records/node-records.ts';
import { summaryOf } from '../../../services/provisioner/state/records/summary.ts';
import { MemoryRecordStore } from '../../../services/provisioner/state/store/local/memory-record-store.ts';
import { ListNodeRecordsRequest, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { HostState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { earliestExpiry } from '../../../shared/model/installation.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { sourcesOf } from '../../support/diagnosis.ts';
import { identity } from '../../support/node-events.ts';
import type { SimulatedProvisioner } from '../simulation/provisioner.ts';
import type { Simulation } from '../simulation/simulation.ts';
import { SimulatedStorage } from '../simulation/storage.ts';
import { action, siteParameters } from './action.ts';
import { ModelRunner } from './model-runner.ts';

const runs = Number(process.env.FC_RUNS ?? 20);

const command = fc.record({
  do: fc.constantFrom(
    ...(['PROVISION', 'REPROVISION', 'REPROVISION', 'RESTART', 'SHUTDOWN', 'RELEASE'] as const),
  ),
  node: fc.nat({ max: 1 }),
  isReplyLost: fc.boolean(),
});
type Command = typeof command extends fc.Arbitrary<infer T> ? T : never;

/** Another process continues from the stored records and the log, without those that were not yet written. */
const takeover = fc.constant({ do: 'CRASH_PROVISIONER', downMs: 0 } as const);

const step = fc.oneof(
  { weight: 8, arbitrary: action },
  { weight: 3, arbitrary: command },
  { weight: 1, arbitrary: takeover },
  { weight: 2, arbitrary: fc.constant({ do: 'WAIT', ms: 11_000 } as const) },
);

function send(simulation: Simulation, { do: kind, node, isReplyLost }: Command): void {
  const { provisioner, faults } = simulation;
  if (!provisioner?.isServing) return;
  const request = { identity: identity(`n${node + 1}.example.net`), by: 'eve', address: '' };
  const point = ({ REPROVISION: 'Reprovision', RESTART: 'Restart', SHUTDOWN: 'Shutdown' } as const)[
    kind as 'RESTART'
  ];
  if (isReplyLost && point) faults.at(request.identity, point, 1, { kind: 'LOSE_REPLY' });
  const { signal } = new AbortController();
  const call = async () => {
    if (kind === 'RELEASE') provisioner.control.release(request.identity, request.by);
    else if (kind === 'PROVISION') await provisioner.control.provision({ ...request, force: false }, signal);
    else await provisioner.control.stop(kind, request, signal);
  };
  call().catch((error) => error instanceof ControlError || simulation.errors.push(error));
}

async function checkViews(
  { overview, records }: SimulatedProvisioner,
  storage: SimulatedStorage,
  simulation: Simulation,
) {
  const loadHistory = createHistoryLoader(storage, simulation.clock, silentLogger());
  const sources = sourcesOf(records, [], simulation.clock);
  const listed = await listNodeRecords(sources, ListNodeRecordsRequest.create());
  for (const record of listed.records) {
    const response = await getHost(
      overview,
      loadHistory,
      sources.site,
      { identity: record.identity },
      undefined,
      simulation.clock,
    );
    expect(response.record).toEqual(record);
    expect(response.host).toMatchObject({
      failuresInARow: record.consecutiveFailures,
      lastOutcome: record.lastOutcome,
    });
    expect(response.runs[0]?.runId ?? '').toBe(record.runId);
    if (record.state === NodeState.RUNNING) expect(response.host?.state).toBe(HostState.RUNNING);
  }
  const { hosts } = overview.hosts.page({ after: '', prefix: '', states: undefined, size: 100 });
  expect(listed.records.map((each) => each.identity)).toEqual(
    expect.arrayContaining(hosts.map((each) => each.identity)),
  );
}

/** Omits the direct changes, which no event describes, and the times, which a takeover also changes. */
function loggedFields(record: NodeRecord, now: number) {
  const { address, bootId, configuredBoot, certificateSha256, source, discovery, version, labels, ...rest } =
    takenOver(record, now);
  const {
    firstSeenAt,
    updatedAt,
    stateSince,
    admittedAt,
    lastSightedAt,
    checkIn,
    installation,
    assessment,
    becameCurrentAt,
    unannounced,
    ignoredUpgrade,
    ...logged
  } = rest;
  return logged;
}

/** The runs that were confirmed although a crash lost their RUN_FINISHED, which has the credentials' expiry. */
const unfinishedRuns = new Set<string>();

/** Adds the expiry of such a run, which only the node's check-in provides. */
function withReportedExpiry(rebuilt: NodeRecord, { installation }: NodeRecord): NodeRecord {
  const { run, confirmed } = rebuilt;
  if (run !== undefined && run.runId === confirmed?.runId && run.outcome === undefined)
    unfinishedRuns.add(run.runId);
  if (installation === undefined || !unfinishedRuns.has(installation.runId)) return rebuilt;
  const reported = earliestExpiry(installation.credentials) ?? 0;
  // A later run's logged expiry replaces the reported one.
  if (reported <= (rebuilt.credentialExpiresAt ?? 0)) return rebuilt;
  return { ...rebuilt, credentialExpiresAt: reported };
}

/** A subscriber that keeps each node's last summary has the records, apart from changes that wait for their event. */
function checkMirror({ records }: SimulatedProvisioner, { summaries }: SimulatedStorage) {
  for (const record of records.all()) {
    if (record.unannounced === undefined) expect(summaries.get(record.identity)).toEqual(summaryOf(record));
  }
}

async function checkReplay(
  { records }: SimulatedProvisioner,
  storage: SimulatedStorage,
  simulation: Simulation,
) {
  const now = simulation.clock.now();
  const clock = { now: () => now, monotonic: () => 0, setTimer: () => ({ cancel: () => {} }) };
  const options = {
    store: new MemoryRecordStore(),
    events: storage.events,
    maxCount: 100,
    clock,
    log: silentLogger(),
  };
  const rebuilt = await new NodeRecords(options).restore(allPartitions);
  for (const name of [identity('n1.example.net'), identity('n2.example.net')]) {
    if (records.get(name)?.run !== undefined) expect(rebuilt.map((each) => each.identity)).toContain(name);
  }
  for (const record of rebuilt) {
    const live = records.get(record.identity) as NodeRecord;
    const expected = withReportedExpiry(record, live);
    // The log holds neither a call in flight, nor the state of a node that is sighted but has not been admitted.
    if (live.callInFlight !== undefined || (live.run === undefined && live.confirmed === undefined)) continue;
    expect(loggedFields(expected, now)).toEqual(loggedFields(live, now));
  }
}

test(
  'the views agree, and the log rebuilds the records, for any history',
  async () => {
    await fc.assert(
      fc.property(
        siteParameters,
        fc.array(step, { maxLength: 50, size: 'max' }),
        async (parameters, steps) => {
          const storage = new SimulatedStorage();
          const runner = await ModelRunner.open({ ...parameters, names: 2 }, storage);
          const { simulation } = runner;
          for (const each of [{ do: 'BOOT', node: 0 } as const, ...steps]) {
            if ('isReplyLost' in each) send(simulation, each);
            else await runner.execute(each);
            await simulation.advance(0);
            const { provisioner } = simulation;
            if (!provisioner?.isServing) continue;
            // A listing writes the records, so half of the steps leave them unwritten for a takeover to recover.
            await checkReplay(provisioner, storage, simulation);
            checkMirror(provisioner, storage);
            if (storage.last % 2 === 0) await checkViews(provisioner, storage, simulation);
          }
          expect(simulation.errors).toEqual([]);
        },
      ),
      { numRuns: runs, seed: Number(process.env.FC_SEED ?? 30) },
    );
  },
  (runs * 5 + 120) * 1_000,
);
