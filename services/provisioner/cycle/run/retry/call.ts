// Defines the input and result of `callNode`.

import type { StepName } from '../../../model/event.js';
import type { CallFailure, CallLimits } from '../../../model/node-agent.js';
import type { Outcome } from '../../../model/outcome.js';
import type { NodeRpc } from '../../node-client/node-client.js';
import type { Reconciliation, StatusAnswer } from './reconcile.js';

export interface NodeCall<T> {
  readonly step: StepName;
  /** Default: the step's main RPC. */
  readonly rpc?: NodeRpc;
  readonly maxAttempts: number;
  readonly timeoutMs: number;
  readonly attempt: (limits: CallLimits) => Promise<T>;
  /** Whether the call carries the run ID and fence. True for all calls except Identify. */
  readonly fenced: boolean;
  /** Set for calls that change the node. Resolves a lost reply. */
  readonly reconciler?: Reconciler<T>;
}

export interface Reconciler<T> {
  /** The value to return if reconciliation shows that the call succeeded. */
  readonly done: T;
  /** @param sent whether an earlier attempt may have reached the node */
  readonly decide: (answer: StatusAnswer, sent: boolean) => Reconciliation;
  /** Returns the run's outcome if the call's result stays unknown. */
  readonly unsettled: (lost: CallFailure) => Outcome;
}

export type CallResult<T> = { readonly kind: 'REPLY'; readonly value: T; readonly tries: number } | CallEnd;

/** The call did not succeed, which ends its step. `failure` is set if a failed attempt was the cause. */
export type CallEnd =
  | { readonly kind: 'ENDED'; readonly outcome: Outcome; readonly failure?: CallFailure }
  | { readonly kind: 'START_OVER'; readonly outcome: Outcome };
