// Builds the updater, the planner, the tracking of installations and the delivery of CA statements.

import { createUpdateRunner } from '../../run/runner.js';
import { Assessor } from '../../updates/installations/assessor.js';
import { Inspector } from '../../updates/installations/inspector.js';
import { InstallationTracker } from '../../updates/installations/tracker.js';
import { Planner } from '../../updates/plan/planner.js';
import { CaDistribution } from '../../updates/site-ca/distribution.js';
import { Updater } from '../../updates/updater.js';
import type { Base } from './base.js';
import type { Runs } from './run.js';
import type { Network } from './transport.js';

export function createUpdater(
  base: Base,
  { nodeKeys }: Network,
  runs: Runs,
  tracker: InstallationTracker,
  isPaused: () => boolean,
): Updater {
  return new Updater({
    records: base.records,
    tracker,
    owns: runs.owns,
    startRun: createUpdateRunner(runs.runner),
    bindingOf: (identity) => nodeKeys.bindings.get(identity),
    confirmTimeoutMs: runs.resultTimeoutMs,
    concurrency: Math.ceil(base.config.workers / 2),
    isPaused,
    events: base.events,
    clock: base.clock,
    random: base.random,
    log: base.log,
  });
}

export function createTracking(
  { overrides, records, recordedEvents, events, clock, log }: Base,
  { dial, timeouts }: Network,
  { deliveries, owns }: Runs,
  planner: Planner,
): { readonly tracker: InstallationTracker; readonly inspector: Inspector; readonly assessor: Assessor } {
  const logId = () => recordedEvents.position().logId;
  const inspector = new Inspector({ ...timeouts, dial, deliveries, clock, log });
  const assessor = new Assessor({
    records,
    planner,
    logId,
    pollIntervalMs: overrides.assessmentPollMs,
    clock,
    log,
  });
  const tracker = new InstallationTracker({
    records,
    deliveries,
    inspector,
    assessor,
    logId,
    owns,
    events,
    clock,
    log,
  });
  return { tracker, inspector, assessor };
}

export function createPlanner(base: Base, { deliveries, helper, siteHelper }: Runs): Planner {
  const { config, trust, keyedStore, records, profiles, clock } = base;
  return new Planner({ config, trust, keyedStore, records, deliveries, profiles, helper, siteHelper, clock });
}

export function createCaDistribution(base: Base, network: Network, isPaused: () => boolean): CaDistribution {
  const { trust, clock, random, log } = base;
  const { dial, timeouts } = network;
  const { bindings } = network.nodeKeys;
  const recordOf = base.records.get;
  return new CaDistribution({ ...timeouts, trust, bindings, recordOf, dial, isPaused, clock, random, log });
}
