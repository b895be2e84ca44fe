// The errors that an agent raises for a call that it does not execute.

import type { AgentReason } from '../../grpc/reasons.ts';

/** An invalid request field. */
export interface Violation {
  /** The field's name in the proto file. */
  readonly field: string;
  readonly description: string;
}

export type Refusal =
  | {
      readonly reason: Exclude<AgentReason, 'LOCKED' | 'STALE_FENCE' | 'ARGUMENT_INVALID' | 'KEY_CHANGED'>;
    }
  | { readonly reason: 'LOCKED'; readonly site: string; readonly retryAfterMs: number }
  | { readonly reason: 'STALE_FENCE'; readonly fence: bigint; readonly idleMs: number }
  | { readonly reason: 'ARGUMENT_INVALID'; readonly violations: readonly Violation[] }
  | { readonly reason: 'KEY_CHANGED'; readonly message: string };

/** The agent refused the call. The request was not executed. */
export class RefusedError extends Error {
  override readonly name = 'RefusedError';
  readonly refusal: Refusal;

  constructor(refusal: Refusal) {
    super(refusal.reason);
    this.refusal = refusal;
  }

  get reason(): AgentReason {
    return this.refusal.reason;
  }
}

/** The agent has stopped, or stopped while the call was waiting. The request was not executed. */
export class AgentStoppedError extends Error {
  override readonly name = 'AgentStoppedError';

  constructor() {
    super('the agent has stopped');
  }
}

/** This node does not support the RPC. The request was not executed. */
export class UnsupportedError extends Error {
  override readonly name = 'UnsupportedError';
}

/** The platform could not install a release. The message is sent to the caller. */
export class UpgradeError extends Error {
  override readonly name = 'UpgradeError';
  readonly reason = 'UPGRADE_FAILED';
}
