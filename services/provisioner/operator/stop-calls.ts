// Describes the calls that end a node's current boot at an operator's request.

import type { StopAction } from '../model/event.ts';
import type { Caller, CallLimits, NodeAgent, RunStatus } from '../model/node-agent.ts';

/** A node's acceptance of a call. */
export interface Accepted {
  /** Human-readable. */
  readonly message: string;
  /** Set only for REPROVISION, and only if the node's reply arrived. */
  readonly restartingInMs: number | undefined;
}

interface StopCall {
  send(agent: NodeAgent, caller: Caller, limits: CallLimits): Promise<Accepted>;
  /** The stage that the node reports once it has accepted the call. */
  readonly stage: RunStatus['stage'];
  /** Completes "the node is ...". */
  readonly activity: string;
}

export const stopCalls: Readonly<Record<StopAction, StopCall>> = {
  REPROVISION: {
    send: (agent, caller, limits) => agent.reprovision(caller, limits),
    stage: 'RESTARTING',
    activity: 'restarting into provisioning mode',
  },
  RESTART: {
    // The operator paces restarts, so they need no splay.
    send: (agent, caller, limits) => agent.restart(caller, 0, limits).then(() => accepted('restarting')),
    stage: 'RESTARTING',
    activity: 'restarting',
  },
  SHUTDOWN: {
    send: (agent, caller, limits) => agent.shutdown(caller, limits).then(() => accepted('shutting down')),
    stage: 'STOPPING',
    activity: 'shutting down',
  },
};

function accepted(message: string): Accepted {
  return { message, restartingInMs: undefined };
}
