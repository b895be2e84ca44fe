// An operator's commands to one provisioner process, with the real planner and rollout engine.

import { ControlError } from '../../../../services/provisioner/model/control-error.ts';
import type { UpdateRequest } from '../../../../services/provisioner/model/event.ts';
import { formatFingerprint } from '../../../../services/provisioner/model/fingerprint.ts';
import type { Member } from '../../../../services/provisioner/model/member.ts';
import { rolloutCaller } from '../../../../services/provisioner/model/rollout-caller.ts';
import type { PlanPage } from '../../../../services/provisioner/updates/plan/planner.ts';
import type {
  RolloutContext,
  RolloutFleet,
} from '../../../../services/provisioner/updates/rollouts/context.ts';
import { type RolloutRequest, Rollouts } from '../../../../services/provisioner/updates/rollouts/rollouts.ts';
import { raceAbort } from '../../../../shared/async/clock.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { productVersion } from '../../../../shared/telemetry/version.ts';
import type { SimulatedProvisioner } from '../../simulation/provisioner.ts';
import type { Simulation } from '../../simulation/simulation.ts';
import type { CaFiles, CaKind } from './ca-files.ts';
import type { RolloutMonitor } from './rollout-monitor.ts';

const by = 'operator';
const waitMs = 600_000;
/** The rollout engine's polls would otherwise be most of the simulation's timers. */
const defaultPollMs = 30_000;

/** Commands reject with a ControlError if they are refused, and may never settle if the process exits. */
export class Operator {
  readonly provisioner: SimulatedProvisioner;
  readonly rollouts: Rollouts;
  /** A single provisioner is the only member. */
  readonly membership: RolloutContext['membership'];
  readonly #simulation: Simulation;
  readonly #monitor: RolloutMonitor | undefined;

  constructor(
    provisioner: SimulatedProvisioner,
    simulation: Simulation,
    monitor: RolloutMonitor | undefined,
    minPollMs = defaultPollMs,
  ) {
    const { clock, pause, readiness, rolloutSite } = provisioner;
    const fleet: RolloutFleet = {
      send: ({ id: rollout, force, allowRemoval, waitMs }, { identity, fingerprint, revision }) =>
        this.update(identity as Identity, force, {
          rollout,
          fingerprint,
          revision,
          allowRemoval,
          deadline: Math.round(clock.now() + waitMs),
        }).catch((error: unknown) => {
          if (error instanceof ControlError) return { reason: error.reason, message: error.message };
          throw error;
        }),
      cancelUpdate: ({ id }, identity, runId) =>
        this.#atOwner(identity, ({ updater }) =>
          updater.cancel(identity as Identity, runId, rolloutCaller(id)),
        ),
      obstacle: async () => {
        if (pause.record) return { isBrief: false, message: 'the provisioner is paused' };
        return readiness().ready ? undefined : { isBrief: true, message: 'the provisioner is not ready' };
      },
    };
    const self = { instance: provisioner.instance, state: 'ACTIVE', version: productVersion() } as Member;
    this.provisioner = provisioner;
    this.#simulation = simulation;
    this.#monitor = monitor;
    this.membership = provisioner.membership ?? {
      self,
      hasLease: true,
      view: { members: [self], owners: new Map() },
    };
    this.rollouts = new Rollouts({
      ...rolloutSite,
      fleet,
      membership: this.membership,
      clock: { ...clock, setTimer: (ms, callback) => clock.setTimer(Math.max(ms, minPollMs), callback) },
      log: { info: () => {}, warn: () => {} },
    });
    provisioner.beforeStop.push(() => this.rollouts.close());
    void this.rollouts.watch();
  }

  update(identity: Identity, force: boolean, options: Partial<UpdateRequest> = {}): Promise<string> {
    const deadline = Math.round(this.provisioner.clock.now() + waitMs);
    const request = { by, force, revision: '', deadline, ...options };
    return this.#atOwner(identity, ({ updater }) => updater.request(identity, request));
  }

  reprovision(identity: Identity): Promise<unknown> {
    const { signal } = new AbortController();
    return this.#atOwner(identity, ({ control }) =>
      control.stop('REPROVISION', { identity, by, address: '' }, signal),
    );
  }

  retire(identity: Identity): Promise<unknown> {
    return this.#atOwner(identity, ({ bindingCommands }) => bindingCommands.retire(identity, by));
  }

  openEnrolment(): Promise<unknown> {
    return this.provisioner.bindingCommands.openEnrolment(by);
  }

  /** Approves a loaded CA, as `slipway ca rotate` does. */
  async approveCa(kind: CaKind, files: CaFiles): Promise<void> {
    const { issuer, caApproval, clock } = this.provisioner;
    const loaded = await issuer?.authorities({ maxAgeMs: Number.POSITIVE_INFINITY });
    const authority = loaded?.[kind] ?? '';
    await caApproval.approve({ [kind]: authority }, []);
    await files.saveApproval(kind, authority, clock.now());
  }

  async plan(allowRemoval = false, after = ''): Promise<PlanPage> {
    const request = { filter: {}, after, limit: 100, timeoutMs: 60_000, allowRemoval };
    const page = await this.provisioner.planner.page(request, new AbortController().signal);
    if (page.isLast) return page;
    return {
      ...page,
      nodes: [...page.nodes, ...(await this.plan(allowRemoval, page.nodes.at(-1)?.identity)).nodes],
    };
  }

  /** Updates the nodes that the plan selects, and returns the ID of their rollout, or empty text if there is none. */
  async updateAll(over: Partial<RolloutRequest> = {}): Promise<string> {
    const watch = this.#monitor?.beforePlan();
    const { nodes, revision } = await this.plan(over.allowRemoval);
    const selected = nodes.filter(({ leftOutReason }) => leftOutReason === undefined);
    if (selected.length === 0) return '';
    const identities = selected.map(({ identity }) => identity);
    const fingerprints = selected.map(({ fingerprint }) =>
      fingerprint ? formatFingerprint(fingerprint) : '',
    );
    const settings = { batchSize: 10, maxFailures: 1, waitMs, force: false, ...over };
    const { id } = await this.rollouts.start(
      { operation: 'UPDATE', identities, fingerprints, revision, ...settings },
      by,
    );
    watch?.(id, selected);
    return id;
  }

  /** Stops or resumes the newest rollout. */
  async steer(command: 'stop' | 'resume'): Promise<void> {
    const [newest] = await this.provisioner.rolloutSite.store.list();
    if (newest !== undefined) await this.rollouts[command](newest.id, by);
  }

  /** Stands in for the API's routing between members. */
  #atOwner<T>(identity: string, call: (owner: SimulatedProvisioner) => Promise<T>): Promise<T> {
    return this.provisioner.proc.during(async () => {
      const owner = this.#simulation.ownerOf(identity);
      if (owner === undefined) throw ownerError('NO_OWNER');
      return await raceAbort(call(owner), owner.proc.ended).catch((error: unknown) => {
        throw owner.proc.hasExited ? ownerError('OWNER_LOST') : error;
      });
    });
  }
}

function ownerError(reason: 'NO_OWNER' | 'OWNER_LOST'): ControlError {
  return new ControlError('UNREACHABLE', reason, "the node's owner does not answer");
}
