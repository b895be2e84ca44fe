// Runs the rollout engine on simulated members and nodes, with a shared store and a fake clock.

import type {
  NodePresence,
  PresenceProbe,
} from '../../../services/provisioner/cycle/node-client/presence.ts';
import type { ProvisioningEvent } from '../../../services/provisioner/model/event.ts';
import { parseFingerprint } from '../../../services/provisioner/model/fingerprint.ts';
import type { Member } from '../../../services/provisioner/model/member.ts';
import {
  isOpen,
  type NodeRecord,
  type RecordedInstallation,
  type RecordedUpdate,
} from '../../../services/provisioner/model/node-record.ts';
import type { KeyedStore } from '../../../services/provisioner/state/store/keyed-store.ts';
import { MemoryKeyedStore } from '../../../services/provisioner/state/store/local/memory-keyed-store.ts';
import type {
  NodeRequest,
  Refusal,
  RolloutFleet,
} from '../../../services/provisioner/updates/rollouts/context.ts';
import { type Rollout, untouchedPositions } from '../../../services/provisioner/updates/rollouts/rollout.ts';
import { RolloutStore } from '../../../services/provisioner/updates/rollouts/rollout-store.ts';
import { type RolloutRequest, Rollouts } from '../../../services/provisioner/updates/rollouts/rollouts.ts';
import type { Obstacle } from '../../../shared/grpc/obstacle.ts';
import { newBootId, newRunId, type RunId } from '../../../shared/model/identity.ts';
import { FakeClock } from '../fakes/fake-clock.ts';
import { nodeRecord } from '../node-records.ts';

/** Wraps each write and each request of a member. */
export type Interceptor = <T>(effect: () => Promise<T>, isRequest?: true) => Promise<T>;

export const refusal = (reason: string): Refusal => ({ reason, message: 'it failed' });

export class RolloutSite {
  readonly clock = new FakeClock();
  readonly keyed = new MemoryKeyedStore();
  readonly store = new RolloutStore(this.keyed);
  readonly records = new Map<string, NodeRecord>();
  /** `+a` when a node starts to work, and `-a` when it has finished. */
  readonly effects: string[] = [];
  readonly events: ProvisioningEvent[] = [];
  readonly logged: object[] = [];
  /** By node: returns the answer to a request, or undefined to execute it. */
  readonly answers: Record<string, (execute: () => void) => Refusal | undefined> = {};
  /** By node: the end of its work, instead of success. */
  readonly ends: Record<string, Partial<NodeRecord> | Partial<RecordedUpdate> | 'NEVER'> = {};
  /** By node that checks in: what it reports together with the end of a run. */
  readonly installations: Record<string, (runId: RunId) => Partial<RecordedInstallation>> = {};
  /** By node. The others are connected. */
  readonly presence: Record<string, NodePresence> = {};
  probe: Pick<PresenceProbe, 'probe' | 'room' | 'haveAllAnswered'> = {
    room: 0,
    haveAllAnswered: true,
    probe: async (records, listener) => {
      for (const record of records) listener(record, this.presence[record.identity] ?? 'CONNECTED');
    },
  };
  obstacle: Obstacle | undefined;
  /** Why the stored records are not current. */
  recordsRefusal: Refusal | undefined;
  revision = 'r1';
  isStoreRestored = false;
  /** The current content of every node. */
  fingerprint = '';
  workMs = 2_000;
  /** Applies to the members that start afterwards. */
  catchUpMs = 0;
  /** The nodes whose failure a driver has noted, each with the run. */
  readonly notedFailures: [identity: string, runId: string][] = [];
  readonly #members = new Set<Member>();
  readonly #busy = new Set<string>();

  constructor(names: Iterable<string> = 'abcde') {
    for (const name of names) {
      const confirmed = { at: 0, runId: newRunId() };
      this.records.set(name, nodeRecord(name, { state: 'CONFIRMED', confirmed, bootId: newBootId() }));
    }
  }

  /** Starts a member. `leave` makes the others see it as gone. */
  member(intercept: Interceptor = (effect) => effect()) {
    const self = { instance: newBootId() as string, state: 'ACTIVE' } as Member;
    const { keyed, clock } = this;
    const members = this.#members.add(self);
    const write = (fields: object) => void this.logged.push(fields);
    const fleet: RolloutFleet = {
      send: (...args) => intercept(async () => this.#receive(...args), true),
      cancelUpdate: async (_rollout, identity) => this.ends[identity] === 'NEVER',
      obstacle: async () => this.obstacle,
    };
    const context: ConstructorParameters<typeof Rollouts>[0] = {
      store: new RolloutStore({
        get: (...args) => keyed.get(...args),
        list: (...args) => keyed.list(...args),
        put: (...args) => intercept(() => keyed.put(...args)),
        delete: (...args) => intercept(() => keyed.delete(...args)),
      } as KeyedStore),
      fleet,
      records: async (identities) => identities.flatMap((identity) => this.records.get(identity) ?? []),
      storedRecords: async (identities) => this.recordsRefusal ?? (await context.records(identities)),
      ownRecord: (identity) => this.records.get(identity),
      isGone: (identity) => !this.records.has(identity),
      noteMissed: (identity, missedUpdate) => this.change(identity, { missedUpdate }),
      presence: this.probe,
      evaluator: { fingerprint: async () => parseFingerprint(this.fingerprint) },
      revision: () => this.revision,
      storeId: () => 'log',
      isStoreRestored: async () => this.isStoreRestored,
      catchUpMs: this.catchUpMs,
      noteFailure: async (...failure) => void this.notedFailures.push(failure),
      events: { publish: (event) => void this.events.push(event) },
      membership: {
        self,
        hasLease: true,
        get view() {
          return { members: [...members], owners: new Map() };
        },
      },
      clock,
      log: { info: write, warn: write },
    };
    const rollouts = new Rollouts(context);
    void rollouts.watch();
    const defaults = { batchSize: 2, maxFailures: 1, waitMs: 20_000, force: false, revision: '' };
    const start = async (operation: Rollout['operation'], over: Partial<RolloutRequest> = {}) =>
      (await rollouts.start({ ...defaults, operation, identities: [...this.records.keys()], ...over }, 'ann'))
        .id;
    return {
      context,
      rollouts,
      start,
      leave: () => void members.delete(self),
    };
  }

  /** Advances the clock until the rollout has ended, and returns its summary. */
  async end(id: string) {
    for (let seconds = 0; (await this.store.get(id))?.endedAt === undefined; seconds += 1) {
      if (seconds > 600) throw new Error('the rollout does not end');
      await this.clock.advance(1_000);
    }
    const rollout = (await this.store.get(id)) as Rollout;
    const entries = await this.store.entries(rollout, 0);
    const nodes = entries.flatMap(({ node }) => node ?? []);
    return {
      state: rollout.state,
      reason: rollout.stop?.reason,
      order: this.effects.join(''),
      batches: entries.flatMap(({ batch }) => (batch ? batch.first + batch.last : [])).join(' '),
      finished: nodes
        .map(({ identity }) => identity)
        .sort()
        .join(''),
      results: Object.fromEntries(
        nodes.map((node) => [node.identity, `${node.result} ${node.reason}`.trim()]),
      ),
      untouched: (await this.store.identities(id, untouchedPositions(rollout, 0, 100))).join(''),
    };
  }

  change(identity: string, change: Partial<NodeRecord>): void {
    this.records.set(identity, { ...(this.records.get(identity) as NodeRecord), ...change });
  }

  #receive(rollout: Rollout, { identity, ifBootId, revision }: NodeRequest): string | Refusal {
    const { bootId, update, state } = this.records.get(identity) as NodeRecord;
    const answer = this.answers[identity]?.(() => this.#execute(rollout, identity, revision));
    if (answer !== undefined) return answer;
    if (rollout.operation === 'UPDATE' && state !== 'CONFIRMED') return refusal('PROVISIONING');
    if (rollout.operation === 'UPDATE')
      return isOpen(update) ? update.runId : this.#execute(rollout, identity, revision);
    if (state === 'SHUT_DOWN') return refusal('UNREACHABLE');
    // A node that has rebooted answers before its record shows the new boot.
    if (ifBootId !== undefined && (ifBootId !== bootId || this.#busy.has(identity)))
      return refusal('BOOT_CHANGED');
    return this.#execute(rollout, identity, revision);
  }

  #execute({ id, operation }: Rollout, identity: string, revision: string): string {
    const { bootId } = this.records.get(identity) as NodeRecord;
    const runId = newRunId();
    const update = {
      runId,
      rollout: id,
      revision,
      state: 'PENDING',
      reason: '',
      message: '',
    } as RecordedUpdate;
    const end = this.ends[identity] ?? {};
    const success: Record<typeof operation, Partial<NodeRecord>> = {
      PROVISION: { state: 'CONFIRMED', confirmed: { at: 0, runId } },
      REPROVISION: { confirmed: { at: 0, runId }, bootId: newBootId() },
      RESTART: { bootId: newBootId() },
      SHUTDOWN: {},
      UPDATE: { update: { ...update, state: 'CONFIRMED', ...(end as object) } },
    };
    this.effects.push(`+${identity}`);
    this.#busy.add(identity);
    if (operation === 'UPDATE') this.change(identity, { update });
    if (operation === 'SHUTDOWN') this.change(identity, { state: 'SHUT_DOWN' });
    this.clock.setTimer(this.workMs, () => {
      if (end === 'NEVER') return;
      this.effects.push(`-${identity}`);
      this.#busy.delete(identity);
      this.change(identity, { ...success[operation], ...(operation !== 'UPDATE' && (end as object)) });
      if (this.records.get(identity)?.checkIn) this.#reportInstallation(identity, runId);
    });
    return operation === 'UPDATE' ? runId : operation === 'RESTART' ? bootId : '';
  }

  #reportInstallation(identity: string, runId: RunId): void {
    const { installation } = this.records.get(identity) as NodeRecord;
    const details = this.installations[identity]?.(runId);
    this.change(identity, { installation: { ...installation, runId, ...details } as RecordedInstallation });
  }
}
