// Builds the planners of the revision in use and of candidates.

import { productVersion } from '../../../../shared/telemetry/version.js';
import type { ProfileSet } from '../../content/profiles/profile-set.js';
import type { SiteWatch } from '../../monitoring/diagnosis/site-watch.js';
import type { NodeSelector } from '../../monitoring/selection/selector.js';
import { type BasisOptions, BasisSource } from '../../updates/plan/basis.js';
import { type PlannedCandidate, Planner, type PlannerOptions } from '../../updates/plan/planner.js';
import { CandidatePacer } from '../../updates/revisions/candidate-pacer.js';
import { assessedSettings } from '../assessed-settings.js';
import type { Base } from './base.js';
import type { Runs } from './run.js';
import type { Network } from './transport.js';

export interface Planners {
  readonly planner: Planner;
  readonly basis: BasisSource;
  /** Returns a planner for profiles that are not in use. */
  readonly plannerFor: (set: ProfileSet, candidate?: PlannedCandidate) => Planner;
}

export function createPlanners(
  { config, trust, profiles, keyedStore, records, planPeers, logId, runtime }: Base,
  { nodeKeys }: Network,
  { deliveries, helper, siteHelper, inputs }: Runs,
  nodes: NodeSelector,
  site: SiteWatch,
): Planners {
  const { clock } = runtime;
  const release = productVersion();
  const basisOptions: BasisOptions = {
    settings: () => [release, assessedSettings(config, trust)],
    profiles,
    issuer: trust.enrolment.issuer,
    deliveries,
    bindingOf: (identity) => nodeKeys.bindings.get(identity),
    logId,
  };
  const basis = new BasisSource(basisOptions);
  const options: PlannerOptions = {
    config,
    trust,
    keyedStore,
    nodes,
    site,
    deliveries,
    profiles,
    helper,
    siteHelper,
    lastInput: (identity) => inputs.of(identity),
    basis,
    peers: planPeers,
    recordOf: records.get,
    restoredLogId: async () => ((await nodeKeys.isStoreRestored()) ? logId() : undefined),
    clock: runtime.clock,
  };
  const pacer = new CandidatePacer(clock);
  const plannerFor: Planners['plannerFor'] = (set, candidate) =>
    new Planner({
      ...options,
      profiles: {
        status: { revision: set.revision, loadedAt: Number.POSITIVE_INFINITY, problem: '' },
        awaitReload: async () => {},
      },
      helper: pacer.pace(helper.withSet(set)),
      basis: new BasisSource({ ...basisOptions, profiles: { current: set } }),
      candidate,
    });
  return { planner: new Planner(options), basis, plannerFor };
}
