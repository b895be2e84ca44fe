// Builds the planners of the revision in use and of candidates.

import { productVersion } from '../../../../shared/telemetry/version.ts';
import type { ProfileSet } from '../../content/profiles/profile-set.ts';
import type { SiteWatch } from '../../monitoring/diagnosis/site-watch.ts';
import type { NodeSelector } from '../../monitoring/selection/selector.ts';
import { type BasisOptions, BasisSource } from '../../updates/plan/basis.ts';
import { type PlannedCandidate, Planner, type PlannerOptions } from '../../updates/plan/planner.ts';
import { CandidatePacer } from '../../updates/revisions/candidate-pacer.ts';
import { assessedSettings } from '../assessed-settings.ts';
import type { Base } from './base.ts';
import type { Runs } from './run.ts';
import type { Network } from './transport.ts';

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
