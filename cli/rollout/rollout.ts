// Applies an operation to nodes in batches, waits for each batch, and stops at the failure limit.

import { Semaphore } from '../../shared/async/semaphore.js';
import type { NodeRecord } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { RpcError } from '../../shared/grpc/errors.js';
import { CommandError, type ExitCode, exitCodes } from '../command-error.js';
import { nodeStateName } from '../fleet/lines.js';
import type { Obstacle } from '../status/obstacle.js';
import { count } from '../text/count.js';
import { formatSpan } from '../text/time.js';
import { failed, type NodeResult, type Operation, type ResultCheck, succeeded } from './operations.js';

/** The provisioner, as a rollout uses it. Methods throw CommandError. */
export interface RolloutApi {
  records(identities: readonly string[]): Promise<readonly NodeRecord[]>;
  start(before: NodeRecord): Promise<ResultCheck | undefined>;
  /** Returns why the provisioner cannot run nodes, if it cannot. */
  obstacle(): Promise<Obstacle | undefined>;
}

export interface RolloutOptions {
  readonly operation: Pick<Operation, 'needsRuns' | 'skippedState' | 'skippedReasons'>;
  readonly api: RolloutApi;
  /** In ascending order. */
  readonly identities: readonly string[];
  readonly batchSize: number;
  /** The rollout stops after the batch in which this many nodes have failed in all. */
  readonly maxFailures: number;
  /** How long a batch may take. */
  readonly waitMs: number;
  readonly signal: AbortSignal;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Waits for the polling interval, or until the signal is aborted. */
  readonly pause: () => Promise<void>;
  readonly onResult: (identity: string, result: NodeResult) => void;
  readonly onBatch: (identities: readonly string[]) => void;
}

export interface RolloutEnd {
  /** The nodes that no request reached, in ascending order. */
  readonly remaining: readonly string[];
  /** Set if the rollout ended early. */
  readonly stopped: Stop | undefined;
}

interface Stop {
  readonly message: string;
  readonly exitCode: ExitCode;
}

/** Stays below the provisioner's limit on concurrent calls that dial a node. */
const maxConcurrentRequests = 50;

/** Refusals that concern the provisioner and not the node. */
const provisionerReasons: readonly string[] = [
  'PAUSED',
  'QUEUE_FULL',
  'ROLE_MISSING',
  'STOPPING',
  'NO_OWNER',
  'CALLS_LIMIT',
];

const interrupted: Stop = { message: 'interrupted', exitCode: exitCodes.failed };

/** Runs a rollout. Every node either gets exactly one result or is returned as remaining. */
export function roll(options: RolloutOptions): Promise<RolloutEnd> {
  return new Rollout(options).run();
}

class Rollout {
  readonly #options: RolloutOptions;
  readonly #remaining: Set<string>;
  /** The nodes of the current batch that have accepted the request and are not finished. */
  readonly #pending = new Map<string, ResultCheck>();
  #failures = 0;

  constructor(options: RolloutOptions) {
    this.#options = options;
    this.#remaining = new Set(options.identities);
  }

  async run(): Promise<RolloutEnd> {
    const { identities, batchSize, maxFailures } = this.#options;
    let stopped: Stop | undefined;
    for (let first = 0; first < identities.length && stopped === undefined; first += batchSize) {
      stopped = await this.#runBatch(identities.slice(first, first + batchSize)).catch(toStop);
      if (stopped === undefined && this.#failures >= maxFailures && this.#remaining.size > 0) {
        const message = `${count(this.#failures, 'node')} failed (--max-failures ${maxFailures})`;
        stopped = { message, exitCode: exitCodes.failed };
      }
    }
    for (const identity of this.#pending.keys()) {
      this.#finish(identity, {
        result: 'UNFINISHED',
        reason: '',
        message: 'the request was sent, and the result is not known yet',
      });
    }
    return { remaining: [...this.#remaining], stopped };
  }

  async #runBatch(batch: readonly string[]): Promise<Stop | undefined> {
    const { api, operation, signal, onBatch } = this.#options;
    // A reprovisioned node has no configuration until its run, so no request is sent unless runs can start.
    const obstacle = operation.needsRuns ? await api.obstacle() : undefined;
    if (obstacle !== undefined) return { message: obstacle.message, exitCode: exitCodes.failed };
    const records = new Map((await api.records(batch)).map((record) => [record.identity, record]));
    if (signal.aborted) return interrupted;
    onBatch(batch);
    const requests = new Semaphore(maxConcurrentRequests);
    const stops = await Promise.all(
      batch.map((identity) => requests.use(() => this.#start(identity, records.get(identity)))),
    );
    return stops.find((stop) => stop !== undefined) ?? (await this.#awaitBatch());
  }

  async #start(identity: string, before: NodeRecord | undefined): Promise<Stop | undefined> {
    const { api, operation, signal } = this.#options;
    if (signal.aborted) return interrupted;
    if (before === undefined || before.state === operation.skippedState) {
      const message =
        before === undefined
          ? 'the node has no record any more'
          : `the node is ${nodeStateName(before.state)}`;
      this.#finish(identity, { result: 'SKIPPED', reason: '', message });
      return undefined;
    }
    try {
      const check = await api.start(before);
      this.#remaining.delete(identity);
      if (check === undefined) this.#finish(identity, succeeded);
      else this.#pending.set(identity, check);
      return undefined;
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      const reason = error.cause instanceof RpcError ? error.cause.reason : '';
      if (error.exitCode === exitCodes.notAllowed || provisionerReasons.includes(reason))
        return toStop(error);
      const { message } = error;
      if (reason === '' || reason === 'OWNER_LOST') {
        // The provisioner did not answer, so it may have executed the request.
        this.#finish(identity, { result: 'UNFINISHED', reason, message });
        return toStop(error);
      }
      this.#finish(
        identity,
        operation.skippedReasons.includes(reason)
          ? { result: 'SKIPPED', reason, message }
          : failed(reason, message),
      );
      return undefined;
    }
  }

  async #awaitBatch(): Promise<Stop | undefined> {
    const { signal, now, pause, waitMs } = this.#options;
    const deadline = now() + waitMs;
    while (this.#pending.size > 0) {
      await pause();
      if (signal.aborted) return interrupted;
      const isLate = now() >= deadline;
      try {
        const stop = await this.#poll();
        if (stop !== undefined) return stop;
      } catch (error) {
        // The provisioner may be restarting.
        if (isLate || !(error instanceof CommandError) || error.exitCode !== exitCodes.unreachable)
          throw error;
      }
      if (!isLate) continue;
      const late = failed('TIMEOUT', `the node did not finish within ${formatSpan(waitMs)} (--wait)`);
      for (const identity of this.#pending.keys()) this.#finish(identity, late);
    }
    return undefined;
  }

  async #poll(): Promise<Stop | undefined> {
    const { api, operation } = this.#options;
    const obstacle = operation.needsRuns ? await api.obstacle() : undefined;
    for (const record of await api.records([...this.#pending.keys()])) {
      const result = this.#pending.get(record.identity)?.(record);
      if (result !== undefined) this.#finish(record.identity, result);
    }
    if (obstacle === undefined || obstacle.isBrief || this.#pending.size === 0) return undefined;
    return { message: obstacle.message, exitCode: exitCodes.failed };
  }

  #finish(identity: string, result: NodeResult): void {
    this.#remaining.delete(identity);
    this.#pending.delete(identity);
    if (result.result === 'FAILED') this.#failures += 1;
    this.#options.onResult(identity, result);
  }
}

function toStop(error: unknown): Stop {
  if (!(error instanceof CommandError)) throw error;
  return { message: error.message, exitCode: error.exitCode };
}
