// Runs the real assessor, planner and profiles on nodes whose records and deliveries are in memory.

import { onTestFinished, vi } from 'vitest';
import { loadBundle } from '../../../services/provisioner/content/profiles/bundle.ts';
import { ProfileHelper } from '../../../services/provisioner/content/profiles/profile-helper.ts';
import type { ProfileSet } from '../../../services/provisioner/content/profiles/profile-set.ts';
import type { Binding } from '../../../services/provisioner/model/binding.ts';
import type { NodeRecord } from '../../../services/provisioner/model/node-record.ts';
import { allPartitions } from '../../../services/provisioner/model/partition.ts';
import { SiteWatch } from '../../../services/provisioner/monitoring/diagnosis/site-watch.ts';
import { HealthCache } from '../../../services/provisioner/monitoring/selection/health-cache.ts';
import { NodeSelector } from '../../../services/provisioner/monitoring/selection/selector.ts';
import { NodeRecords } from '../../../services/provisioner/state/records/node-records.ts';
import { Assessor } from '../../../services/provisioner/updates/installations/assessor.ts';
import { type BasisOptions, BasisSource } from '../../../services/provisioner/updates/plan/basis.ts';
import {
  Planner,
  type PlannerOptions,
  type PlanRequest,
} from '../../../services/provisioner/updates/plan/planner.ts';
import { newRunId } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { Secret } from '../../../shared/trust/secret.ts';
import { quietSite } from '../diagnosis.ts';
import { FakeClock } from '../fakes/fake-clock.ts';
import { identity } from '../node-events.ts';
import { inputFor, memoryDeliveries } from '../plans.ts';

type Texts = Readonly<Record<string, string>>;

const { signal } = new AbortController();

/** @param files must include profiles.yaml */
export async function setOf(files: Texts, secrets: Texts = {}): Promise<ProfileSet> {
  const bundled = Object.entries(files).map(([path, text]) => ({ path, content: Buffer.from(text) }));
  const { set } = await loadBundle({ profilesFile: 'profiles.yaml', files: bundled });
  const secretOf = (name: string) => (secrets[name] ? new Secret(secrets[name]) : { problem: 'no file' });
  return { ...set, secrets: new Map([...set.secrets.keys()].map((name) => [name, secretOf(name)])) };
}

export async function assessedSite(set: ProfileSet) {
  const clock = new FakeClock();
  const log = silentLogger();
  const { deliveries, keyedStore, records: store } = memoryDeliveries();
  const events = {
    position: () => ({ logId: 'log', sequence: 0 }),
    committed: async () => {},
    async *after() {},
    findRun: async () => undefined,
    onCommitted: () => {},
  };
  const records = new NodeRecords({ store, events, maxCount: 1e6, clock, log });
  await records.restore(allPartitions);
  const profiles = {
    current: set,
    get status() {
      return { revision: this.current.revision, loadedAt: 0, problem: '' };
    },
    awaitReload: async () => {},
  };
  const features = { jwt: true, ed25519: true, pki: false, upgrades: true, files: true };
  const config = {
    features,
    node_keys: 'optional' as const,
    helper_dry_run: false,
    upgrades_optional: false,
  };
  const state = { logId: 'log' };
  const bindings = new Map<string, Binding>();
  const helper = new ProfileHelper({ profiles, helper: undefined, labelsOf: () => ({}), clock });
  const basisOptions: BasisOptions = {
    settings: () => config,
    profiles,
    issuer: undefined,
    deliveries,
    bindingOf: (name) => bindings.get(name),
    logId: () => state.logId,
  };
  const basis = new BasisSource(basisOptions);
  const site = new SiteWatch({
    listRefusals: async () => ({ refusals: [], unavailable: ['no discovery'] }) as never,
    loadRollouts: async () => quietSite,
    assessor: () => assessor,
    areProfilesInvalid: () => false,
    isEnrolmentClosed: () => false,
    isPaused: () => false,
    clock,
  });
  const health = new HealthCache({ records, site, clock });
  const nodes = new NodeSelector({
    records,
    site,
    health,
    profiles,
    assessor: () => assessor,
    logPosition: events.position,
    clock,
  });
  const tpms = { covers: () => false, hashOf: () => undefined };
  const options: PlannerOptions = {
    ...{ config, keyedStore, deliveries, profiles, helper, basis, site, clock },
    trust: { enrolment: { serverJwtValidityMs: 3_600_000 }, tpms },
    nodes,
    recordOf: records.get,
    siteHelper: undefined,
    lastInput: () => undefined,
  };
  const planner = new Planner(options);
  const evaluator = { assess: vi.fn(planner.evaluator.assess.bind(planner.evaluator)) };
  let stop = new AbortController();
  const start = () => {
    stop = new AbortController();
    const started = new Assessor({
      signal: stop.signal,
      records,
      evaluator,
      basis,
      profiles,
      onChange: (name) => health.invalidate(name),
      clock,
      log,
    });
    started.adopt([...records.all()]);
    started.start();
    return started;
  };
  let assessor: Assessor = start();
  onTestFinished(() => stop.abort());
  const record = (name: string) => records.get(identity(name)) as NodeRecord;

  return {
    ...{
      clock,
      records,
      deliveries,
      profiles,
      config,
      state,
      site,
      health,
      nodes,
      options,
      basisOptions,
      planner,
      helper,
      evaluator,
      record,
    },
    get assessor() {
      return assessor;
    },
    /** Gives a node what the profiles have for it now. Does nothing if they fail. */
    async deliver(name: string, facts: object = { os: 'one' }) {
      const input = {
        ...inputFor(name, facts),
        nodeKey: 'key',
        tpm: bindings.get(name)?.tpm,
      };
      const labels = record(name)?.labels ?? { zone: 'r1' };
      const reply = await helper.askProfiles(input, signal, labels).catch(() => undefined);
      if (!reply?.profile?.name) return;
      const runId = newRunId();
      await deliveries.store(input.identity, await deliveries.describe(runId, input, reply));
      const files = { source: 'FILES', credentials: [], modifiedPaths: [], modifiedCount: 0 } as const;
      records.upsert(input.identity, () => ({
        state: 'CONFIRMED',
        labels,
        profile: reply.profile?.name,
        confirmed: { at: 0, runId },
        lastDelivered: runId,
        checkIn: { at: clock.now(), trustedCas: [], caStatement: 0 },
        installation: { ...files, runId, configurationId: runId },
      }));
      assessor.enqueue(input.identity);
    },
    async bind(name: string, binding: Binding) {
      const stored = await keyedStore.get('bindings', name);
      await keyedStore.put('bindings', name, binding, { ifVersion: stored?.version ?? null });
      bindings.set(name, binding);
    },
    /** Replaces the assessor, and passes each record through its stored form. */
    restart() {
      stop.abort();
      for (const each of records.all()) records.update(each.identity, () => JSON.parse(JSON.stringify(each)));
      assessor = start();
    },
    /** Returns the nodes that were evaluated since the previous call. */
    async settle() {
      await assessor.settle();
      const names = evaluator.assess.mock.calls.map(([each]) => each.identity);
      evaluator.assess.mockClear();
      return [...new Set<string>(names)].sort();
    },
    assessAfresh: (each: NodeRecord) => planner.evaluator.assess(each, { authorities: {}, signal }),
    page: (request: Partial<PlanRequest> = {}, by = planner) =>
      by.page({ filter: {}, after: '', limit: 100, timeoutMs: 300_000, ...request }, signal),
  };
}
