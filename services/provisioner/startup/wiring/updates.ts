// Builds the updater, the planner and the delivery of CA statements.

import { createUpdateRunner } from '../../run/runner.js';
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
  isPaused: () => boolean,
): Updater {
  return new Updater({
    records: base.records,
    deliveries: runs.deliveries,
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
