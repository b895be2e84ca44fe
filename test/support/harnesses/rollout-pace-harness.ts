// Joins the rollout engine to real discovery instances and a fleet that checks in, on the fake clock.

import { expect } from 'vitest';
import { callInNodes } from '../../../services/discovery/api/tunnel-service.ts';
import { PresenceProbe } from '../../../services/provisioner/cycle/node-client/presence.ts';
import {
  answerOf,
  type CallInAnswer,
  type WantedNode,
} from '../../../services/provisioner/cycle/node-client/tunnels.ts';
import { absentPositions } from '../../../services/provisioner/updates/rollouts/rollout.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { keyFingerprint } from '../../../shared/trust/node-key.ts';
import { seededRandom } from '../seeded-random.ts';
import { RolloutSite, refusal } from './rollout-harness.ts';
import { startSwitchboard } from './switchboard-harness.ts';

export interface PaceOptions {
  readonly nodes: number;
  readonly instances?: number;
  /** Discovery's settings. */
  readonly settings?: Readonly<Record<string, unknown>>;
  readonly keepsOpen?: (index: number) => boolean;
}

type Instance = Awaited<ReturnType<typeof startSwitchboard>>;

interface SimulatedNode {
  instance: Instance;
  boot: ReturnType<Instance['boot']>;
  readonly keepOpen: boolean;
}

const checkIn = { updateRunId: undefined, renewalDue: false, routine: true, trustedCas: [], caStatement: 0 };
const extra = { nodeKey: keyFingerprint(Buffer.alloc(32)), checkIn };

export class PaceSite {
  readonly names: readonly string[];
  /** The nodes that held no stream before any was switched off. */
  withoutStream = 0;
  /** The size of the values that rollouts have stored. */
  writtenBytes = 0;
  readonly #options: PaceOptions;
  readonly #site: RolloutSite;
  readonly #probe: PresenceProbe;
  readonly #random = seededRandom(1);
  readonly #instances: Instance[] = [];
  readonly #nodes: SimulatedNode[] = [];
  readonly #off = new Set<string>();
  /** The reports that are due in each second. */
  readonly #due = new Map<number, (() => Promise<unknown>)[]>();
  #second = 0;

  private constructor(options: PaceOptions) {
    this.#options = options;
    this.names = Array.from({ length: options.nodes }, (_, index) => `n${1_000_000 + index}`);
    this.#site = new RolloutSite(this.names);
    const { clock, keyed } = this.#site;
    const tunnels = { callIn: async (wanted: readonly WantedNode[]) => this.#callIn(wanted) };
    this.#probe = new PresenceProbe({ tunnels, dial: () => expect.fail(), identifyTimeoutMs: 0, clock });
    this.#site.probe = this.#probe;
    this.#site.workMs = 3_000;
    const put = keyed.put.bind(keyed);
    keyed.put = (space, key, value, condition) => {
      this.writtenBytes += JSON.stringify(value).length;
      return put(space, key, value, condition);
    };
  }

  /** Lets the fleet check in for two intervals, and then switches every twentieth node off. */
  static async start(options: PaceOptions): Promise<PaceSite> {
    const site = new PaceSite(options);
    await site.#boot();
    return site;
  }

  get mostAtOnce(): number {
    let changing = 0;
    let most = 0;
    for (const effect of this.#site.effects) {
      changing += effect.startsWith('+') ? 1 : -1;
      most = Math.max(most, changing);
    }
    return most;
  }

  /** Makes new machines hold streams of one instance for some time. */
  occupyStreams(streams: number, seconds: number): void {
    const instance = this.#anyInstance();
    for (let index = 0; index < streams; index++) {
      const machine = instance.boot(`new${index}`);
      for (let second = 1; second <= seconds; second += 10)
        this.#after(second * 1_000, () => machine.report());
    }
  }

  /** Its nodes make their next check-in at another instance. */
  async removeInstance(): Promise<void> {
    await this.#probe.poll();
    const removed = this.#instances.pop();
    for (const node of this.#nodes.filter(({ instance }) => instance === removed)) {
      node.instance = this.#anyInstance();
      node.boot = node.instance.boot(node.boot.identity);
    }
  }

  /** Runs a rollout for each selection, expects that only the nodes that are off miss it, and returns the seconds. */
  async update(
    selections: readonly (readonly string[])[],
    batchSize: number,
    maxSeconds: number,
  ): Promise<number> {
    const member = this.#site.member();
    const { store } = member.context;
    const startedAt = this.#second;
    const started = new Map<string, readonly string[]>();
    for (const identities of selections)
      started.set(await member.start('UPDATE', { identities, batchSize, waitMs: 600_000 }), identities);
    for (const [id, names] of started) {
      while (this.#second - startedAt < maxSeconds && (await store.get(id))?.state === 'RUNNING')
        await this.#passSecond();
      const rollout = (await this.#site.store.get(id)) ?? expect.fail();
      const off = names.filter((name) => this.#off.has(name));
      expect(rollout).toMatchObject({
        state: 'FINISHED',
        counts: { SUCCEEDED: names.length - off.length, FAILED: 0 },
      });
      expect(absentPositions(rollout).map((position) => names[position])).toEqual(off);
    }
    return this.#second - startedAt;
  }

  async #boot(): Promise<void> {
    const { instances = 1, settings = {}, keepsOpen } = this.#options;
    while (this.#instances.length < instances)
      this.#instances.push(await startSwitchboard(settings, this.#site.clock));
    // A tick visits every node, which would take most of the simulation's time. Heartbeats need one in ten.
    for (const { switchboard } of this.#instances) {
      const tick = switchboard.tick.bind(switchboard);
      switchboard.tick = () => {
        if (this.#second % 10 === 0) tick();
      };
    }
    const intervalMs = this.#anyInstance().config.check_in_interval;
    for (const [index, name] of this.names.entries()) {
      const instance = this.#anyInstance();
      const node = { instance, boot: instance.boot(name), keepOpen: keepsOpen?.(index) ?? false };
      this.#nodes.push(node);
      this.#site.answers[name] = () => (node.boot.isHeld() ? undefined : refusal('UNREACHABLE'));
      this.#after(this.#random() * intervalMs, () => this.#checkIn(node));
    }
    while (this.#second * 1_000 < 2 * intervalMs) await this.#passSecond();
    this.withoutStream = this.#nodes.filter(({ boot }) => !boot.isHeld()).length;
    for (const { boot } of this.#nodes.filter((_, index) => index % 20 === 0)) {
      this.#off.add(boot.identity);
      if (boot.isHeld()) boot.lose();
    }
  }

  async #checkIn(node: SimulatedNode): Promise<void> {
    const { boot, keepOpen } = node;
    if (this.#off.has(boot.identity)) return;
    const { nextReportMs } = await boot.report('PROVISIONED', { keepOpen, extra });
    this.#after(nextReportMs * (0.9 + this.#random() * 0.2), () => this.#checkIn(node));
    const at = this.#site.clock.now();
    this.#site.change(boot.identity, {
      address: '192.0.2.1:0',
      checkIn: { at, trustedCas: [], caStatement: 0 },
    });
  }

  #callIn(wanted: readonly WantedNode[]): CallInAnswer[] {
    return this.#instances.map((instance, index) => {
      const response = callInNodes(instance, wanted as readonly (WantedNode & { identity: Identity })[]);
      return answerOf(`d${index}`, response);
    });
  }

  #anyInstance(): Instance {
    return this.#instances[Math.floor(this.#random() * this.#instances.length)] ?? expect.fail();
  }

  #after(ms: number, report: () => Promise<unknown>): void {
    const second = this.#second + Math.max(Math.ceil(ms / 1_000), 1);
    const reports = this.#due.get(second) ?? [];
    reports.push(report);
    this.#due.set(second, reports);
  }

  async #passSecond(): Promise<void> {
    await this.#site.clock.advance(1_000);
    this.#second += 1;
    for (const { events } of this.#instances) events.length = 0;
    for (const report of this.#due.get(this.#second) ?? []) await report();
    this.#due.delete(this.#second);
  }
}
