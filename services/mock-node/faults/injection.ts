// Applies the effects of injected faults around the execution of a call.

import { status } from '@grpc/grpc-js';
import { RefusedError } from '../../../shared/agent/core/refusal.ts';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { type Effect, type EffectKind, type FaultedRpc, timingOf } from './fault.ts';

/** The node and connection that a call's faults act on. */
export interface FaultTarget {
  /** Returns the effects for this call. Must be called exactly once per call. */
  selectEffects(rpc: FaultedRpc): readonly Effect[];
  /** Resets the call's connection. */
  reset(): void;
  /** Cuts the node's connections and reboots it. */
  crash(): void;
  /** Reboots the node, and lets its connections deliver the replies in progress. */
  reboot(): void;
}

export interface FaultableCall<T> {
  readonly rpc: FaultedRpc;
  /** Aborted when the caller cancels or the connection closes. */
  readonly signal: AbortSignal;
  readonly target: FaultTarget;
  /**
   * Executes the call on the agent.
   *
   * @param effects the selected effects, of which the agent decorator applies those that alter the result
   */
  readonly work: (effects: Effects) => T | Promise<T>;
  /** Marks the reply to be sent as undecodable bytes. */
  readonly garble: (reply: T) => void;
}

/** The kinds of effect that were selected for a call. */
export type Effects = ReadonlySet<EffectKind>;

/** A fault suppressed the reply, and the caller is no longer waiting for it. */
export class UnansweredError extends Error {
  override readonly name = 'UnansweredError';
}

export class FaultInjector {
  readonly #clock: Clock;
  /** One controller for each in-flight call that has faults. */
  readonly #inFlight = new Set<AbortController>();
  #closed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Runs a call with the faults that trigger on it.
   *
   * @throws UnansweredError if the reply is suppressed, once the caller stops waiting; RpcError or
   *   RefusedError for an injected failure; errors from the work
   */
  async around<T>(call: FaultableCall<T>): Promise<T> {
    const effects = call.target.selectEffects(call.rpc);
    if (effects.length === 0) return await call.work(noEffects);
    const controller = new AbortController();
    const onAbort = () => controller.abort(call.signal.reason);
    if (call.signal.aborted) onAbort();
    if (this.#closed) controller.abort(stoppingError);
    call.signal.addEventListener('abort', onAbort, { once: true });
    this.#inFlight.add(controller);
    try {
      return await this.#applyEffects(call, effects, controller.signal);
    } finally {
      this.#inFlight.delete(controller);
      call.signal.removeEventListener('abort', onAbort);
    }
  }

  /** Aborts all hanging and delayed calls, so that the process can exit. */
  close(): void {
    this.#closed = true;
    for (const controller of this.#inFlight) controller.abort(stoppingError);
  }

  async #applyEffects<T>(
    call: FaultableCall<T>,
    effects: readonly Effect[],
    signal: AbortSignal,
  ): Promise<T> {
    const { rpc, target, work } = call;
    for (const effect of effects) {
      if (effect.kind === 'delay') await sleep(this.#clock, effect.delayMs, signal);
    }
    const ending = effects.find((effect) => timingOf(effect, rpc) !== 'DURING');
    switch (ending?.kind) {
      case 'error':
        throw new RpcError(status[ending.code], 'fault injected by the mock node');
      case 'wrong-identity':
        throw new RefusedError({ reason: 'IDENTITY_MISMATCH' });
      case 'drop-request':
        target.reset();
        return await withholdReply(signal);
      case 'hang':
        return await withholdReply(signal);
      case 'crash-before':
        target.crash();
        return await withholdReply(signal);
    }
    const kinds = new Set(effects.map(({ kind }) => kind));
    // The first result is discarded.
    if (kinds.has('duplicate')) await settled(work, kinds);
    const answer = await settled(work, kinds);
    switch (ending?.kind) {
      case 'drop-reply':
        target.reset();
        return await withholdReply(signal);
      case 'hang-after':
        return await withholdReply(signal);
      case 'crash-after':
        target.crash();
        return await withholdReply(signal);
      case 'reboot':
        target.reboot();
        break;
      case 'garbage':
        if (answer.ok) call.garble(answer.reply);
    }
    if (!answer.ok) throw answer.error;
    return answer.reply;
  }
}

const stoppingError = new UnansweredError('the process is stopping');

const noEffects: Effects = new Set();

type Settled<T> = { readonly ok: true; readonly reply: T } | { readonly ok: false; readonly error: unknown };

async function settled<T>(work: FaultableCall<T>['work'], effects: Effects): Promise<Settled<T>> {
  try {
    return { ok: true, reply: await work(effects) };
  } catch (error) {
    return { ok: false, error };
  }
}

/** Waits until the call is aborted and only then throws, so that the caller never receives a status. */
async function withholdReply(signal: AbortSignal): Promise<never> {
  if (!signal.aborted) {
    await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }));
  }
  throw new UnansweredError('an injected fault suppressed the reply');
}
