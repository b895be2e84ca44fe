// One simulated provisioner process: the production wiring with a simulated network, helper and storage.

import { randomUUID } from 'node:crypto';
import type { Publishing } from '../../../services/provisioner/api/revision-service.ts';
import { Membership } from '../../../services/provisioner/cluster/membership.ts';
import { type ProvisionerConfig, provisionerSchema } from '../../../services/provisioner/config.ts';
import { defaultDenyPatterns, parseDenyList } from '../../../services/provisioner/content/csr/deny-list.ts';
import type { ProfileSource } from '../../../services/provisioner/content/profiles/profile-source.ts';
import type { OperatorPause } from '../../../services/provisioner/cycle/queue/pause.ts';
import type { EventSink } from '../../../services/provisioner/model/event.ts';
import type { NodeAgent } from '../../../services/provisioner/model/node-agent.ts';
import { allPartitions } from '../../../services/provisioner/model/partition.ts';
import type { Overview } from '../../../services/provisioner/monitoring/status/overview.ts';
import {
  openPublishedProfiles,
  type PublishedProfiles,
} from '../../../services/provisioner/startup/published-profiles.ts';
import type { Trust } from '../../../services/provisioner/startup/trust.ts';
import type { DatabaseHealth } from '../../../services/provisioner/state/store/database-health.ts';
import type { KeyedStore } from '../../../services/provisioner/state/store/keyed-store.ts';
import { MemoryRecordStore } from '../../../services/provisioner/state/store/local/memory-record-store.ts';
import type { NodeRecordStore } from '../../../services/provisioner/state/store/node-record-store.ts';
import type { OwnershipStore } from '../../../services/provisioner/state/store/ownership-store.ts';
import type { PauseStore } from '../../../services/provisioner/state/store/pause-store.ts';
import type { ChangeContext } from '../../../services/provisioner/updates/changes/context.ts';
import { RevisionStore } from '../../../services/provisioner/updates/revisions/revision-store.ts';
import { createProvisioner, type Provisioner } from '../../../services/provisioner/wiring.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import type { Random } from '../../../shared/async/random.ts';
import { mergeRefusals } from '../../../shared/refusals/recent-refusals.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { Metrics } from '../../../shared/telemetry/metrics.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import type { FakeClock } from '../../support/fakes/fake-clock.ts';
import { noRecordedEvents } from '../../support/node-records.ts';
import type { SimulatedDiscovery } from './discovery.ts';
import { connectDiscovery } from './discovery-connection.ts';
import type { Faults } from './faults.ts';
import { simulatedHelper } from './helper.ts';
import { type Authorities, simulatedIssuer } from './issuer.ts';
import { simulatedKeyedStore } from './keyed-store.ts';
import type { Network } from './network.ts';
import { connectPeers, type SimulatedPeers } from './peers.ts';
import { ProcessInstance, type RealWork } from './process-instance.ts';
import { simulatedSigning } from './signing.ts';
import type { Decide, Site } from './site.ts';
import type { SimulatedStorage } from './storage.ts';

/** The production defaults, plus the settings that have none. Scenarios turn on the reconnect check and catching up themselves. */
export const defaultSettings = provisionerSchema.parse({
  discovery: 'discovery:7412',
  helper: 'helper',
  tls: { mode: 'insecure' },
  jwt_verify_cert: '/site.public',
  upgrades_repository: 'https://releases.example.net/',
  // The default depends on the number of cores, which would make results differ between machines.
  helper_concurrency: 8,
  // Keeps the simulated outages short.
  confirm_timeout: '2m',
  reconnect_timeout: '0s',
  update_catch_up: '0s',
});

export interface ProvisionerExtensions {
  readonly profiles?: ProfileSource | undefined;
  readonly authorities?: Authorities;
  readonly database?: DatabaseHealth;
  /** Real stores, in place of those in memory. */
  readonly stores?: { readonly keyed: KeyedStore; readonly records: NodeRecordStore };
  /** Called after each successful write to the keyed store. */
  readonly onStored?: (space: string, value: unknown) => void;
  /** Intercepts the calls to each dialled node. */
  readonly wrapAgent?: (agent: NodeAgent) => NodeAgent;
}

export interface SimulatedProvisionerOptions extends ProvisionerExtensions {
  readonly clockOffsetMs: () => number;
  readonly isLongRunning?: boolean;
  readonly clock: FakeClock;
  readonly random: Random;
  readonly config: ProvisionerConfig;
  readonly site: Site;
  readonly decide: Decide;
  readonly network: Network;
  readonly faults: Faults;
  readonly work: RealWork;
  readonly discovery: (address?: string) => SimulatedDiscovery | undefined;
  readonly pauseStore: PauseStore;
  readonly keyedStore: KeyedStore;
  /** Used if `config.member` is set. */
  readonly ownership: OwnershipStore;
  /** Without it, a restarted provisioner knows no earlier run. */
  readonly storage: SimulatedStorage | undefined;
  readonly events: EventSink;
  readonly processOf: (instance: string) => SimulatedProvisioner | undefined;
  readonly log: Logger;
}

/** The parts of a process that exist before its provisioner. */
interface ProcessBase {
  readonly proc: ProcessInstance;
  readonly clock: Clock;
  readonly keyedStore: KeyedStore;
  readonly published?: PublishedProfiles;
}

const withoutPeers = {
  describeObstacles: async () => [],
  describeSecretObstacles: async () => [],
  differingMembers: async () => [],
};

export class SimulatedProvisioner {
  readonly proc: ProcessInstance;
  readonly instance = randomUUID();
  readonly clock: Clock;
  /** Undefined outside a cluster, as is `membership`. */
  readonly name: string | undefined;
  readonly membership: Membership | undefined;
  readonly issuer: Trust['enrolment']['issuer'];
  readonly caApproval: Provisioner['caApproval'];
  readonly planner: Provisioner['planner'];
  readonly nodes: Provisioner['nodes'];
  readonly rolloutSite: Provisioner['rolloutSite'];
  readonly readiness: Provisioner['readiness'];
  readonly pause: OperatorPause;
  readonly overview: Overview;
  readonly control: Provisioner['control'];
  readonly records: Provisioner['records'];
  readonly updater: Provisioner['updater'];
  readonly bindingCommands: Provisioner['bindingCommands'];
  readonly nodeKeys: Provisioner['nodeKeys'];
  readonly refusals: Provisioner['refusals']['own'];
  /** False until the records are restored. A real provisioner serves its API from then on. */
  isServing = false;
  /** Close the parts that a test has added to the process. */
  readonly beforeStop: (() => Promise<void>)[] = [];
  /** Set by {@link startPublishing}. */
  publishing: Publishing | undefined;
  readonly #provisioner: Provisioner;
  readonly #published: PublishedProfiles | undefined;
  readonly #peers: SimulatedPeers | undefined;

  /** Builds a process that follows the published revision with a source of its own. It waits for no timer. */
  static async withPublishedProfiles(options: SimulatedProvisionerOptions): Promise<SimulatedProvisioner> {
    const { config, storage, log } = options;
    const base = baseOf(options);
    const published = await openPublishedProfiles(config, {
      ...base,
      revisions: new RevisionStore(base.keyedStore),
      logId: () => storage?.logId ?? '',
      log,
    });
    return new SimulatedProvisioner({ ...options, profiles: published.profiles }, { ...base, published });
  }

  constructor(
    options: SimulatedProvisionerOptions,
    { proc, clock, keyedStore, published } = baseOf(options),
  ) {
    const { config, random, site, decide, network, faults, work, pauseStore, storage, log } = options;
    const { profiles, database, stores, authorities, wrapAgent = (agent) => agent } = options;
    const { instance } = this;
    const dialler = { proc, site: config.site, provisioner: instance };
    const verifier = site.keys.verifier();
    const trust: Trust = {
      tls: undefined,
      tokens: () => config.tokens,
      verificationKey: async () => undefined,
      revoked: () => new Set(),
      enrolment: {
        tokens: { verify: (token, now) => proc.during(() => work.track(verifier.verify(token, now))) },
        denyList: parseDenyList(defaultDenyPatterns),
        signing: simulatedSigning({ clock, proc, work, faults, issuer: site.issuer }),
        issuer: simulatedIssuer({ clock, proc, work, faults }, authorities),
        serverJwtValidityMs: config.server_jwt_validity,
      },
      signing: undefined,
      staleFiles: () => [],
      close: () => {},
    };
    if (config.member !== undefined) {
      const { name, leaseMs } = config.member;
      this.name = name;
      this.membership = new Membership({ store: options.ownership, name, leaseMs, instance, clock, log });
      this.#peers = connectPeers({ ...options, membership: this.membership, clock });
    }
    this.#provisioner = createProvisioner(
      config,
      {
        instance,
        env: {},
        log,
        metrics: new Metrics({ site: config.site, service: 'provisioner', processMetrics: false }),
        trust,
        profiles,
        eventLog: {
          publish: (event) => {
            if (proc.hasExited) return;
            options.events.publish(event);
            storage?.append(event, instance, clock.now());
          },
          hasUnwritten: false,
          appendGap: () => {},
          status: { logId: '', first: 0, last: 0, uncommittedBytes: 0, failing: false, error: '', lost: 0 },
        },
        pauseStore,
        database,
        membership: this.membership,
        recordStore: stores ? work.tracking(stores.records) : (storage?.records ?? new MemoryRecordStore()),
        keyedStore,
        ...(this.#peers && { surveyPeers: this.#peers.surveyPeers }),
        ...(this.#peers && published && { planPeers: this.#peers.planPeers }),
        recordedEvents: storage?.events ?? noRecordedEvents,
        subscribers: () => 0,
        onReadinessChange: () => {},
      },
      {
        clock,
        random,
        dial: (...args) => wrapAgent(network.dialFrom(dialler)(...args)),
        assessmentPollMs: options.isLongRunning ? 60_000 : undefined,
        firstContact: network.firstContactFrom(dialler),
        helperRunner: simulatedHelper({
          clock,
          proc,
          work,
          faults,
          timeoutMs: config.helper_timeout,
          decide,
        }),
        listRefusals: async (query) =>
          mergeRefusals([options.discovery()?.refusals.list(query) ?? []].flat(), query.limit),
        connectDiscovery: connectDiscovery(proc, options.discovery),
      },
    );
    this.proc = proc;
    this.clock = clock;
    this.#published = published;
    this.nodes = this.#provisioner.nodes;
    this.issuer = trust.enrolment.issuer;
    this.caApproval = this.#provisioner.caApproval;
    this.rolloutSite = this.#provisioner.rolloutSite;
    this.readiness = this.#provisioner.readiness;
    this.planner = this.#provisioner.planner;
    this.pause = this.#provisioner.pause;
    this.overview = this.#provisioner.overview;
    this.control = this.#provisioner.control;
    this.records = this.#provisioner.records;
    this.updater = this.#provisioner.updater;
    this.bindingCommands = this.#provisioner.bindingCommands;
    this.nodeKeys = this.#provisioner.nodeKeys;
    this.refusals = this.#provisioner.refusals.own;
  }

  async start(): Promise<void> {
    if (this.#published) await loadPublished(this.#published);
    await this.pause.restore();
    if (this.membership === undefined) await this.#provisioner.restore(allPartitions);
    else await this.membership.join(`${this.name}:7420`, this.#provisioner.work);
    this.#provisioner.start();
    this.isServing = true;
  }

  /** Builds the publisher and the changes, and takes over unfinished ones. Returns undefined without `publish`. */
  startPublishing(parts: Pick<ChangeContext, 'membership' | 'rollouts'>): Publishing | undefined {
    const publishing = this.#published?.startPublishing({
      ...parts,
      provisioner: this.#provisioner,
      // The simulation has no key file.
      keyProbe: { poll: async () => {}, problem: undefined },
      flushEvents: () => this.proc.during(async () => {}),
      peers: this.#peers?.peerSettings ?? withoutPeers,
      offer: async (bundle, signal) => (await this.#peers?.planPeers.offer(bundle, signal)) ?? [],
    });
    if (publishing === undefined) return undefined;
    this.publishing = publishing;
    this.beforeStop.unshift(() => publishing.changes.close());
    void publishing.changes.watch();
    return publishing;
  }

  /** Simulates SIGTERM: gives active runs `graceMs` to finish, then exits. */
  async stop(graceMs: number): Promise<void> {
    for (const close of this.beforeStop) await close();
    this.membership?.beginLeaving();
    await this.#provisioner.stopRuns(graceMs);
    await this.membership?.leave();
    this.isServing = false;
    await this.#provisioner.close();
    await this.#provisioner.records.close();
    this.proc.end();
  }
}

function baseOf(options: SimulatedProvisionerOptions): ProcessBase {
  const { stores, work, faults, onStored } = options;
  const proc = new ProcessInstance();
  const store = stores ? work.tracking(stores.keyed) : options.keyedStore;
  return {
    proc,
    clock: proc.clock(options.clock, options.clockOffsetMs),
    keyedStore: simulatedKeyedStore(store, proc, faults, onStored),
  };
}

async function loadPublished({ profiles }: PublishedProfiles): Promise<void> {
  await profiles.useDigestKey(async () => new Secret('k'.repeat(32)));
  await profiles.refresh();
  profiles.watch();
}
