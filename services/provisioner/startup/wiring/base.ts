// Defines the wiring's inputs, and builds the components that most others need.

import { type Clock, systemClock } from '../../../../shared/async/clock.ts';
import { type Random, systemRandom } from '../../../../shared/async/random.ts';
import type { systemLookup } from '../../../../shared/net/lookup.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import type { Membership } from '../../cluster/membership.ts';
import type { PartitionWork } from '../../cluster/partition-work.ts';
import type { ProvisionerConfig } from '../../config.ts';
import type { ProgramRunner } from '../../content/helper/spawner/client.ts';
import type { ProfileSource } from '../../content/profiles/profile-source.ts';
import type { Scheduler } from '../../cycle/queue/scheduler.ts';
import { StalenessPolicy } from '../../cycle/queue/staleness.ts';
import type { CopyGuard } from '../../cycle/sightings/copy-guard.ts';
import type { SiteRefusals } from '../../cycle/sightings/site-refusals.ts';
import type { ConnectDiscovery } from '../../cycle/sightings/watch.ts';
import type { Dial, FirstContact } from '../../model/node-agent.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Tracer } from '../../model/trace.ts';
import { createMeters, type Meters } from '../../monitoring/metrics/metrics.ts';
import type { PolledSources } from '../../monitoring/problems/problems.ts';
import type { SurveyPeers } from '../../monitoring/selection/coverage.ts';
import type { NodeSelector } from '../../monitoring/selection/selector.ts';
import { FanOut } from '../../state/events/fan-out.ts';
import type { EventStore } from '../../state/events/log/event-store.ts';
import { NodeRecords, type RecordedEventSource } from '../../state/records/node-records.ts';
import type { DatabaseHealth } from '../../state/store/database-health.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import type { NodeRecordStore } from '../../state/store/node-record-store.ts';
import type { PauseStore } from '../../state/store/pause-store.ts';
import type { Planner } from '../../updates/plan/planner.ts';
import type { PlanPeers } from '../../updates/plan/shares.ts';
import { RolloutStore } from '../../updates/rollouts/rollout-store.ts';
import type { Trust } from '../trust.ts';

/** Resources that the caller opens and closes. */
export interface Dependencies {
  /** This provisioner's instance ID. */
  readonly instance: string;
  /** The environment that helpers inherit. */
  readonly env: NodeJS.ProcessEnv;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly trust: Trust;
  readonly profiles?: ProfileSource | undefined;
  readonly tracer?: Tracer | undefined;
  readonly eventLog: Pick<EventStore, 'publish' | 'status' | 'hasUnwritten' | 'appendGap'>;
  readonly pauseStore: PauseStore;
  readonly database?: DatabaseHealth | undefined;
  readonly recordStore: NodeRecordStore;
  readonly keyedStore: KeyedStore;
  readonly recordedEvents: RecordedEventSource;
  readonly copyGuard?: CopyGuard;
  /** Set in a cluster. Without it, this provisioner is responsible for every node. */
  readonly membership?: Membership | undefined;
  /** Asks the cluster's other members for their nodes. */
  readonly surveyPeers?: SurveyPeers;
  readonly planPeers?: PlanPeers | undefined;
  /** Returns the number of open WatchEvents streams. */
  readonly subscribers: () => number;
  readonly problemSources?: () => PolledSources;
  /** Called when readiness may have changed. */
  readonly onReadinessChange: () => void;
}

/** Replacements for tests. Each defaults to the real implementation. */
export interface Overrides {
  readonly clock?: Clock;
  readonly random?: Random;
  /** Connects to a sighted node. */
  readonly dial?: Dial;
  /** Connects to an address whose certificate is unknown. */
  readonly firstContact?: FirstContact;
  readonly helperRunner?: ProgramRunner;
  /** How often the profiles and the CAs are checked for a change that makes nodes outdated. */
  readonly assessmentPollMs?: number | undefined;
  readonly connectDiscovery?: ConnectDiscovery;
  /** Replaces the call that lists a discovery service's refusals. */
  readonly listRefusals?: SiteRefusals['list'];
  /** Resolves the names of discovery services. By default, a replaced `connectDiscovery` gets them unresolved. */
  readonly lookupDiscovery?: typeof systemLookup;
}

export interface Base extends Dependencies {
  readonly config: ProvisionerConfig;
  readonly overrides: Overrides;
  /** Its signal is aborted when the provisioner is closed. */
  readonly runtime: Runtime & { readonly events: FanOut };
  /** The same, with the earlier signal that is aborted when runs stop. For the components that lead to calls to nodes. */
  readonly runsRuntime: Runtime;
  readonly meters: Meters;
  readonly staleness: StalenessPolicy;
  readonly records: NodeRecords;
  readonly rollouts: RolloutStore;
  /** Returns the event log's ID, which changes after a restore or a failover. */
  readonly logId: () => string;
}

/** The components that earlier ones call back into. They exist before the first callback. */
export type Later = () => {
  readonly scheduler: Scheduler;
  readonly work: PartitionWork | undefined;
  readonly planner: Planner;
  readonly nodes: NodeSelector;
};

export function createBase(
  config: ProvisionerConfig,
  dependencies: Dependencies,
  overrides: Overrides,
  signals: Readonly<Record<'runsStopped' | 'closed', AbortSignal>>,
): Base {
  const { log, metrics } = dependencies;
  const { clock = systemClock, random = systemRandom } = overrides;
  const meters = createMeters(metrics);
  const staleness = new StalenessPolicy(clock, config.interval);
  const events = new FanOut((err, event) =>
    log.error(
      { event: 'event_sink_failed', err, event_type: event.type },
      'an event sink failed to handle an event',
    ),
  );

  const records = new NodeRecords({
    store: dependencies.recordStore,
    events: dependencies.recordedEvents,
    maxCount: config.records.max_count,
    isShared: config.member !== undefined,
    hasLease: () => dependencies.membership?.hasLease ?? true,
    clock,
    log,
  });
  const runtime = { clock, log, random, events, signal: signals.closed };
  return {
    ...dependencies,
    config,
    overrides,
    runtime,
    runsRuntime: { ...runtime, signal: signals.runsStopped },
    meters,
    staleness,
    records,
    rollouts: new RolloutStore(dependencies.keyedStore),
    logId: () => dependencies.recordedEvents.position().logId,
  };
}
