// Schedules faults for individual calls between the simulated components.

import type { NodeRpc } from '../../../services/provisioner/cycle/node-client/node-client.ts';

/**
 * A place for fault injection: a node RPC, a node's report or hook, the helper process, the signing files, the
 * certificate signer, or a write to a space of the keyed store.
 */
export type FaultPoint = NodeRpc | 'Report' | 'Hook' | 'Helper' | 'Signing' | 'Signer' | `Store ${string}`;

export type Fault =
  /** The connection breaks before the request arrives. */
  | { readonly kind: 'LOSE_REQUEST' }
  /** The request is handled, and the connection breaks before the reply arrives. */
  | { readonly kind: 'LOSE_REPLY' }
  /** The request is handled twice, and the caller receives the second reply. */
  | { readonly kind: 'DUPLICATE' }
  /** The request is not handled, and the caller times out. */
  | { readonly kind: 'HANG' }
  /** The request is handled, and the caller times out. */
  | { readonly kind: 'HANG_AFTER' }
  /** Passes the test a function that delivers the request again. */
  | { readonly kind: 'REPEAT_LATER'; readonly onReplay: (replay: () => Promise<void>) => void }
  | { readonly kind: 'DELAY'; readonly ms: number }
  /**
   * Runs `act` when the request ARRIVES, when its work is DONE, or when it is ANSWERED but before the caller resumes.
   */
  | { readonly kind: 'DO'; readonly when: 'ARRIVES' | 'DONE' | 'ANSWERED'; readonly act: () => unknown };

/** One call at a fault point. */
export interface InterceptedCall {
  /** The node's identity, or `*` for the signers and the store, which all nodes share. */
  readonly identity: string;
  readonly point: FaultPoint;
  /** The call's number for this node and fault point, from 1. */
  readonly nth: number;
}

export class Faults {
  readonly #planned = new Map<string, Fault[]>();
  readonly #counts = new Map<string, number>();
  /** Every call, in order. */
  readonly calls: InterceptedCall[] = [];
  /** Returns extra faults for a call, in addition to the scheduled ones. */
  choose: (call: InterceptedCall) => readonly Fault[] = () => [];

  /** Schedules faults for the nth call from now. */
  at(identity: string, point: FaultPoint, nth: number, ...faults: readonly Fault[]): void {
    const key = `${identity} ${point} ${this.count(identity, point) + nth}`;
    this.#planned.set(key, [...(this.#planned.get(key) ?? []), ...faults]);
  }

  /** Returns the number of calls so far for a node and fault point. */
  count(identity: string, point: FaultPoint): number {
    return this.#counts.get(`${identity} ${point}`) ?? 0;
  }

  /** The calls that have a scheduled fault but never happened. */
  get untriggered(): string[] {
    return [...this.#planned.keys()];
  }

  /** Records a call and returns its faults. A fault point calls this once per call. */
  take(identity: string, point: FaultPoint): CallFaults {
    const nth = this.count(identity, point) + 1;
    const call = { identity, point, nth };
    this.#counts.set(`${identity} ${point}`, nth);
    this.calls.push(call);
    const key = `${identity} ${point} ${nth}`;
    const planned = this.#planned.get(key) ?? [];
    this.#planned.delete(key);
    return new CallFaults([...planned, ...this.choose(call)]);
  }
}

/** The faults of one call. */
export class CallFaults {
  readonly #faults: readonly Fault[];

  constructor(faults: readonly Fault[]) {
    this.#faults = faults;
  }

  has(kind: Fault['kind']): boolean {
    return this.#faults.some((fault) => fault.kind === kind);
  }

  get delayMs(): number {
    return this.#faults.reduce((sum, fault) => sum + (fault.kind === 'DELAY' ? fault.ms : 0), 0);
  }

  /** Passes `replay` to each REPEAT_LATER fault. */
  offerReplay(replay: () => Promise<void>): void {
    for (const fault of this.#faults) if (fault.kind === 'REPEAT_LATER') fault.onReplay(replay);
  }

  /** Runs the DO faults for this phase of the call. */
  async runActions(when: 'ARRIVES' | 'DONE' | 'ANSWERED'): Promise<void> {
    for (const fault of this.#faults) {
      if (fault.kind === 'DO' && fault.when === when) await fault.act();
    }
  }
}

/** Returns a promise that never settles. */
export function never(): Promise<never> {
  return new Promise(() => {});
}
