// Holds the active faults and selects the ones that trigger on each call, by pattern, probability and hit
// limit.

import type { Random } from '../../../shared/async/random.ts';
import {
  activationWord,
  type Effect,
  type Fault,
  type FaultedRpc,
  type RunKind,
  rpcWordOf,
  type Timing,
  timingOf,
} from './fault.ts';

/** One triggering of a fault. */
export interface FaultHit {
  readonly identity: string;
  readonly rpc: FaultedRpc | typeof activationWord;
  readonly fault: Fault;
}

export interface ActiveFaultsOptions {
  /** Used for faults with a probability below 1. */
  readonly random: Random;
  /** Called each time a fault triggers. */
  readonly onHit?: (hit: FaultHit) => void;
  /** Called when the active faults are replaced. */
  readonly onChange?: (list: readonly Fault[]) => void;
}

interface ArmedFault {
  readonly fault: Fault;
  readonly matches: (identity: string) => boolean;
  readonly timing: (rpc: FaultedRpc) => Timing;
  /** Hits per identity. Counted only for faults that have a limit. */
  readonly hits: Map<string, number>;
}

export class ActiveFaults {
  readonly #random: Random;
  readonly #onHit: (hit: FaultHit) => void;
  readonly #onChange: (list: readonly Fault[]) => void;
  #armed: readonly ArmedFault[] = [];

  /** @param list the initial faults */
  constructor(
    { random, onHit = () => {}, onChange = () => {} }: ActiveFaultsOptions,
    list: readonly Fault[] = [],
  ) {
    this.#random = random;
    this.#onHit = onHit;
    this.#onChange = onChange;
    this.#arm(list);
  }

  /** The active faults, in evaluation order. */
  get list(): readonly Fault[] {
    return this.#armed.map(({ fault }) => fault);
  }

  /** Replaces the active faults and resets all hit counts. */
  set(list: readonly Fault[]): void {
    this.#arm(list);
    this.#onChange(list);
  }

  #arm(list: readonly Fault[]): void {
    this.#armed = list.map((fault) => ({
      fault,
      matches: matcher(fault.identity),
      timing: (rpc) => timingOf(fault.effect, rpc),
      hits: new Map(),
    }));
  }

  /**
   * Selects the effects for a call and counts their hits, so it must be called exactly once per call. Selects
   * at most one effect that ends the call (the first that triggers) and at most one DURING effect of each
   * kind. Delays can repeat. Faults that are not selected keep their hits for later calls.
   *
   * @returns the effects, in the order of the list
   */
  select(identity: string, rpc: FaultedRpc): readonly Effect[] {
    if (this.#armed.length === 0) return [];
    const triggered = this.#choose(identity, rpc);
    for (const armed of triggered) this.#countHit(armed, identity, rpc);
    return triggered.map(({ fault }) => fault.effect);
  }

  /** Returns true if a fault fails this activation. It counts the hit, so call it exactly once per activation. */
  failsActivation(identity: string, run: RunKind): boolean {
    const triggered = this.#armed.find((armed) => {
      const { effect } = armed.fault;
      return effect.kind === 'fail' && (effect.run ?? run) === run && this.#triggers(armed, identity);
    });
    if (triggered === undefined) return false;
    this.#countHit(triggered, identity, activationWord);
    return true;
  }

  #countHit({ fault, hits }: ArmedFault, identity: string, rpc: FaultHit['rpc']): void {
    if (fault.times !== Number.POSITIVE_INFINITY) hits.set(identity, (hits.get(identity) ?? 0) + 1);
    this.#onHit({ identity, rpc, fault });
  }

  #choose(identity: string, rpc: FaultedRpc): ArmedFault[] {
    const chosen: ArmedFault[] = [];
    const has = (is: (armed: ArmedFault) => boolean) => chosen.some(is);
    const word = rpcWordOf(rpc);
    for (const armed of this.#armed) {
      if (armed.fault.rpc !== '*' && armed.fault.rpc !== word) continue;
      const { kind } = armed.fault.effect;
      const timing = armed.timing(rpc);
      if (timing !== 'DURING' && has((other) => other.timing(rpc) !== 'DURING')) continue;
      if (kind !== 'delay' && has(({ fault }) => fault.effect.kind === kind)) continue;
      if (this.#triggers(armed, identity)) chosen.push(armed);
    }
    // A call that is not executed cannot have its execution altered, so only delays still apply.
    if (!has((armed) => armed.timing(rpc) === 'BEFORE')) return chosen;
    return chosen.filter((armed) => armed.timing(rpc) === 'BEFORE' || armed.fault.effect.kind === 'delay');
  }

  #triggers({ fault, matches, hits }: ArmedFault, identity: string): boolean {
    if (!matches(identity)) return false;
    if ((hits.get(identity) ?? 0) >= fault.times) return false;
    return fault.probability >= 1 || this.#random() < fault.probability;
  }
}

/** Returns a predicate for an identity pattern in which `*` is a wildcard. */
export function matcher(pattern: string): (identity: string) => boolean {
  const [start = '', ...others] = pattern.split('*');
  const end = others.pop();
  if (end === undefined) return (identity) => identity === pattern;
  return (identity) => {
    if (!identity.startsWith(start)) return false;
    let at = start.length;
    for (const part of others) {
      const found = identity.indexOf(part, at);
      if (found < 0) return false;
      at = found + part.length;
    }
    return identity.length - end.length >= at && identity.endsWith(end);
  };
}
