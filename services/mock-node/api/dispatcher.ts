// Routes each call to the mock node that it was dialled for, injects faults around it, and counts it.

import { status } from '@grpc/grpc-js';
import { nodeDownError, toRpcError } from '../../../shared/agent/api/refusals.ts';
import type { Dispatcher, ServedRpc } from '../../../shared/agent/api/service.ts';
import type { ServedAgent } from '../../../shared/agent/core/agent.ts';
import { RpcError, type StatusName, statusName } from '../../../shared/grpc/errors.ts';
import { withFaults } from '../faults/faulty-agent.ts';
import { type FaultInjector, type FaultTarget, UnansweredError } from '../faults/injection.ts';

export interface DispatcherOptions {
  /**
   * @param authority the host and port that the caller dialled
   * @returns undefined if no node is up at that address
   */
  readonly agentAt: (authority: string) => ServedAgent | undefined;
  /** Called when a call has been answered. */
  readonly onCall: (rpc: ServedRpc, code: StatusName) => void;
  /** Called when a call is refused with PROOF_INVALID. */
  readonly onProofRefused: () => void;
  readonly injector: FaultInjector;
  /**
   * Returns the node and the connection that faults on a call apply to.
   *
   * @param peer the caller's host and port
   */
  readonly targetOf: (authority: string, peer: string) => FaultTarget;
  /** Marks a reply so that it is sent as undecodable bytes. */
  readonly garble: (reply: object) => void;
}

export function createDispatcher(options: DispatcherOptions): Dispatcher {
  const { agentAt, onCall, onProofRefused, injector, targetOf, garble } = options;
  return {
    dispatch: async (rpc, { authority, peer, signal }, handle) => {
      let code: StatusName | undefined = 'OK';
      try {
        const agent = agentAt(authority);
        if (agent === undefined) throw nodeDownError();
        return await injector.around({
          rpc,
          signal,
          target: targetOf(authority, peer),
          work: (effects) => handle(withFaults(agent, effects)),
          garble,
        });
      } catch (error) {
        if (error instanceof UnansweredError) {
          code = undefined;
          throw nodeDownError();
        }
        const failure = toRpcError(error);
        if (failure instanceof RpcError && failure.reason === 'PROOF_INVALID') onProofRefused();
        code = statusName(failure instanceof RpcError ? failure.code : status.INTERNAL);
        throw failure;
      } finally {
        if (code !== undefined) onCall(rpc, code);
      }
    },
  };
}
