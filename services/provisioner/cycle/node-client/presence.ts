// Finds out whether enrolled nodes can be called, and calls in those that only check in.

import type { Clock } from '../../../../shared/async/clock.ts';
import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { isCallHome } from '../../../../shared/model/route.ts';
import { maxWantedNodes, type Presence } from '../../../../shared/tunnel/protocol.ts';
import { type Dial, type NodeAgent, NodeCallError } from '../../model/node-agent.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { CallInAnswer, InstanceCapacity, Tunnels, WantedNode } from './tunnels.ts';

/** A WAITING node has checked in, but discovery has no place for its stream. */
export type NodePresence = Presence | 'WAITING';

export interface PresenceProbeOptions {
  readonly dial: Dial;
  readonly tunnels: Pick<Tunnels, 'callIn'>;
  readonly identifyTimeoutMs: number;
  readonly clock: Clock;
}

const maxConcurrentDials = 32;
/** Three times the longest `check_in_interval`. */
const maxSilenceMs = 3 * 3_600_000;

const minMoveMs = 600_000;

export class PresenceProbe {
  readonly #options: PresenceProbeOptions;
  readonly #dials = new Semaphore(maxConcurrentDials);
  /** The latest answer of each instance. */
  #answers: readonly (CallInAnswer | undefined)[] = [];
  #instanceLeftAt = Number.NEGATIVE_INFINITY;

  constructor(options: PresenceProbeOptions) {
    this.#options = options;
  }

  /** The number of nodes that the discovery instances have room for, according to their latest answers. */
  get room(): number {
    return this.capacities.reduce((sum, capacity) => sum + capacity.callInStreams, 0);
  }

  /** False if no instance is watched, or one has not answered the latest call. */
  get haveAllAnswered(): boolean {
    return this.#answers.length > 0 && !this.#answers.includes(undefined);
  }

  get capacities(): InstanceCapacity[] {
    return this.#answers.flatMap((answer) => answer?.capacity ?? []);
  }

  /** Reads the capacities, and notices an instance that leaves while no rollout runs. Never rejects. */
  async poll(): Promise<void> {
    await this.#ask([]);
  }

  /** Passes each node's presence to the listener as soon as it is known, and resolves after the last. Never rejects. */
  async probe(
    records: readonly NodeRecord[],
    listener: (record: NodeRecord, presence: NodePresence) => void,
  ): Promise<void> {
    const calling = records.filter(({ address }) => isCallHome(address));
    const probes = records
      .filter(({ address }) => !isCallHome(address))
      .map((record) => this.#dials.use(async () => listener(record, await this.#identify(record))));
    for (let first = 0; first < calling.length; first += maxWantedNodes)
      probes.push(this.#callIn(calling.slice(first, first + maxWantedNodes), listener));
    await Promise.all(probes);
  }

  async #callIn(
    records: readonly NodeRecord[],
    listener: Parameters<PresenceProbe['probe']>[1],
  ): Promise<void> {
    const { clock } = this.#options;
    const nodes = records.map((record) => ({
      record,
      identity: record.identity,
      silentMs: Math.max(clock.now() - (record.checkIn?.at ?? 0), 0),
    }));
    const answers = await this.#ask(nodes);
    const connected = new Set(answers.flatMap((answer) => answer?.connected ?? []));
    const expected = new Set(answers.flatMap((answer) => answer?.expected ?? []));
    const waiting = new Set(answers.flatMap((answer) => answer?.waiting ?? []));
    // The nodes of an instance that has left are unknown to the others until they check in.
    const moveMs = Math.max(minMoveMs, ...this.capacities.map((each) => 2 * each.checkInIntervalMs));
    const areMoving = clock.monotonic() - this.#instanceLeftAt < moveMs;
    // An instance that has not answered may hold any of the streams.
    const isIncomplete = areMoving || answers.length === 0 || answers.includes(undefined);
    for (const { record, identity, silentMs } of nodes) {
      const isExpected = (isIncomplete || expected.has(identity)) && silentMs < maxSilenceMs;
      if (connected.has(identity)) listener(record, 'CONNECTED');
      else if (waiting.has(identity)) listener(record, 'WAITING');
      else listener(record, isExpected ? 'EXPECTED' : 'OVERDUE');
    }
  }

  async #ask(nodes: readonly WantedNode[]): Promise<readonly (CallInAnswer | undefined)[]> {
    const { tunnels, clock } = this.#options;
    const answers = await tunnels.callIn(nodes);
    if (answers.length < this.#answers.length) this.#instanceLeftAt = clock.monotonic();
    this.#answers = answers;
    return answers;
  }

  async #identify(record: NodeRecord): Promise<Presence> {
    const { dial, identifyTimeoutMs } = this.#options;
    let agent: NodeAgent | undefined;
    try {
      agent = dial(record);
      await agent.identify({ timeoutMs: identifyTimeoutMs, signal: new AbortController().signal });
      return 'CONNECTED';
    } catch (error) {
      // The request itself reports a forbidden address or a refused key.
      const isRefused =
        agent === undefined || (error instanceof NodeCallError && error.failure.kind === 'KEY_REFUSED');
      return isRefused ? 'CONNECTED' : 'OVERDUE';
    } finally {
      agent?.close();
    }
  }
}
