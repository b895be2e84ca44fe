// Queries a node to determine whether a Reprovision, Restart or Shutdown call took effect after its reply was lost.

import { backoffMs } from '../../../shared/async/backoff.ts';
import { sleep } from '../../../shared/async/clock.ts';
import type { Random } from '../../../shared/async/random.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import { describe, isTransient, showsAnotherCertificate } from '../cycle/run/retry/retry-policy.ts';
import { getRunStatus } from '../cycle/run/retry/run-status.ts';
import type { Session } from '../cycle/run/session.ts';
import { ControlError } from '../model/control-error.ts';
import type { StopAction } from '../model/event.ts';
import { type CallFailure, type CallLimits, type NodeAgent, NodeCallError } from '../model/node-agent.ts';
import type { IdentifiedNode, IdentifyOptions } from './identify-node.ts';
import { stopCalls } from './stop-calls.ts';

export interface LostReply {
  readonly options: IdentifyOptions & { readonly rpcTimeoutMs: number; readonly random: Random };
  readonly action: StopAction;
  readonly session: Session;
  readonly identified: IdentifiedNode;
  /** The failure of the call. */
  readonly failure: CallFailure;
  /** The maximum number of GetRunStatus calls. */
  readonly maxAttempts: number;
}

export type ReconcileResult =
  | { readonly kind: 'ACCEPTED'; readonly message: string }
  /** The call had no effect, so a retry is safe. */
  | { readonly kind: 'NOT_DONE' }
  /** The node rebooted without the call's effect. */
  | { readonly kind: 'BOOTED' };

const backoff = { initialMs: 500, maxMs: 5_000 };

/** @throws ControlError UNSETTLED if the result cannot be determined, or the signal's reason */
export async function reconcileStop(lost: LostReply, signal: AbortSignal): Promise<ReconcileResult> {
  const { options, session, identified, maxAttempts } = lost;
  const { clock, random, rpcTimeoutMs } = options;
  for (let attempt = 1; ; attempt += 1) {
    await sleep(clock, backoffMs(attempt, backoff, random), signal);
    const limits = { timeoutMs: rpcTimeoutMs, signal };
    try {
      const { stage } = await getRunStatus(identified.agent, session, identified.found, limits);
      if (stage !== stopCalls[lost.action].stage) return { kind: 'NOT_DONE' };
      const activity = lost.action === 'SHUTDOWN' ? 'shutting down' : 'restarting';
      return { kind: 'ACCEPTED', message: `the reply was lost, and the node reports that it is ${activity}` };
    } catch (error) {
      if (!(error instanceof NodeCallError)) throw error;
      const { failure } = error;
      if (hasBooted(failure)) return await checkNewBoot(lost, failure, signal);
      if (isTransient(failure) && attempt < maxAttempts) continue;
      throw unsettledError(lost, failure);
    }
  }
}

function hasBooted(failure: CallFailure): boolean {
  return showsAnotherCertificate(failure) || (failure.kind === 'STATUS' && failure.reason === 'REBOOTED');
}

/** Checks whether the node's new boot is the effect of the call. */
async function checkNewBoot(
  lost: LostReply,
  last: CallFailure,
  signal: AbortSignal,
): Promise<ReconcileResult> {
  const { options, action, identified } = lost;
  if (action === 'RESTART')
    return { kind: 'ACCEPTED', message: 'the reply was lost, and the node has restarted' };
  if (action === 'SHUTDOWN') return { kind: 'BOOTED' };
  let agent: NodeAgent | undefined;
  try {
    const limits: CallLimits = { timeoutMs: options.identifyTimeoutMs, signal };
    const { address, certificateSha256 } = identified;
    agent = isCallHome(address)
      ? options.dial({ identity: identified.found.identity, address, certificateSha256, anyBoot: true })
      : options.firstContact(address).agent;
    const found = await agent.identify(limits);
    if (found.identity !== identified.found.identity) throw unsettledError(lost, last);
    if (!found.provisioning) return { kind: 'BOOTED' };
    return {
      kind: 'ACCEPTED',
      message: 'the reply was lost, and the node has restarted into provisioning mode',
    };
  } catch (error) {
    if (!(error instanceof NodeCallError)) throw error;
    return { kind: 'ACCEPTED', message: 'the reply was lost, and the node is restarting' };
  } finally {
    agent?.close();
  }
}

function unsettledError({ action, identified, failure }: LostReply, last: CallFailure): ControlError {
  const message =
    `cannot determine whether ${identified.found.identity} is ${stopCalls[action].activity}: ${describe(failure)}; then ` +
    `GetRunStatus: ${describe(last)}`;
  return new ControlError('UNREACHABLE', 'UNSETTLED', message);
}
