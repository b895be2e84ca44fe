// Implements ReprovisionHost, RestartNode and ShutdownNode: sends the call that ends a node's boot, with retries.

import { backoffMs } from '../../../shared/async/backoff.ts';
import { sleep } from '../../../shared/async/clock.ts';
import type { Random } from '../../../shared/async/random.ts';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.ts';
import { oldestRelease } from '../../../shared/model/oldest-release.ts';
import type { Secret } from '../../../shared/trust/secret.ts';
import type { Fences } from '../cycle/run/fences.ts';
import { classifyFailure, mayHaveHadEffect } from '../cycle/run/retry/retry-policy.ts';
import { Session } from '../cycle/run/session.ts';
import { isOldAgent, oldAgentFailure } from '../model/agent-support.ts';
import { keyMismatch } from '../model/binding.ts';
import { ControlError } from '../model/control-error.ts';
import type { StopAction } from '../model/event.ts';
import { type CallFailure, NodeCallError } from '../model/node-agent.ts';
import {
  type IdentifiedNode,
  type IdentifyOptions,
  type NodeLocation,
  withIdentifiedNode,
} from './identify-node.ts';
import { toControlError } from './node-refusal.ts';
import { type LostReply, reconcileStop } from './reconcile-stop.ts';
import { type Accepted, stopCalls } from './stop-calls.ts';

export interface StopOptions extends IdentifyOptions {
  readonly tokens: () => readonly Secret[];
  readonly fences: Fences;
  readonly random: Random;
  /** The timeout for each attempt. */
  readonly rpcTimeoutMs: number;
}

/** The boot that an operator's call is sent to. */
export interface ContactedBoot {
  readonly address: string;
  readonly bootId: BootId;
  readonly certificateSha256: string;
}

export interface StopRequest {
  readonly action: StopAction;
  readonly identity: Identity;
  readonly runId: RunId;
  readonly location: NodeLocation;
  /** If set, any other boot is sent no call. */
  readonly ifBootId?: string | undefined;
  /** Awaited when the node is identified, before the call is sent. */
  readonly beforeCall: (boot: ContactedBoot) => Promise<void>;
}

/** The result of a request that the node accepted. */
export interface StopResult extends Accepted {
  readonly runId: RunId;
  readonly boot: ContactedBoot;
}

const maxAttempts = 3;
const backoff = { initialMs: 500, maxMs: 5_000 };

/** The node rebooted without applying the request and must be identified again. */
const rebooted = Symbol('rebooted');

/**
 * Sends the call and resolves when the node has accepted it.
 *
 * @throws ControlError if the node rejects the call or the result is unknown, or the signal's reason
 */
export async function stopNode(
  options: StopOptions,
  { action, identity, runId, location, ifBootId, beforeCall }: StopRequest,
  signal: AbortSignal,
): Promise<StopResult> {
  const { fences, tokens } = options;
  const session = new Session(runId, fences.next(), tokens());
  const identifyAndCall = () =>
    withIdentifiedNode(options, identity, location, signal, async (identified) => {
      if (identified.found.isRebinding) {
        const { reason, message } = keyMismatch(identified.found);
        throw new ControlError('NOT_NOW', reason, `${identified.address} was sent no command: ${message}`);
      }
      if (ifBootId !== undefined && identified.found.bootId !== ifBootId)
        throw new ControlError('NOT_NOW', 'BOOT_CHANGED', `${identity} was sent no command: it has rebooted`);
      if (action === 'REPROVISION' && identified.found.provisioning) {
        const message = `${identity} is already in provisioning mode`;
        throw new ControlError('NOT_NOW', 'PROVISIONING', message);
      }
      if (action === 'REPROVISION' && identified.found.awaitsJwt) {
        const message = `${identity} was sent no command: it has not presented a valid JWT, so it could stay unconfigured; see "slipway why ${identity}"`;
        throw new ControlError('NOT_NOW', 'JOIN_JWT_MISSING', message);
      }
      if (action === 'REPROVISION' && isOldAgent(identified.found.features)) {
        const message = `${identity} was sent no command, because it could stay unconfigured: its agent is older than ${oldestRelease}; first upgrade the agent`;
        throw new ControlError('NOT_NOW', oldAgentFailure.reason, message);
      }
      const { address, certificateSha256, found } = identified;
      const boot = { address, certificateSha256, bootId: found.bootId };
      session.setNode(found);
      await beforeCall(boot);
      const accepted = await callWithRetries(options, action, session, identified, signal);
      return accepted === rebooted ? rebooted : { ...accepted, boot };
    });
  let answer = await identifyAndCall();
  if (answer === rebooted) answer = await identifyAndCall();
  if (answer === rebooted) {
    throw new ControlError(
      'UNREACHABLE',
      'UNREACHABLE',
      `${identity} rebooted twice during the request; retry when it is stable`,
    );
  }
  return { runId, ...answer };
}

async function callWithRetries(
  options: StopOptions,
  action: StopAction,
  session: Session,
  identified: IdentifiedNode,
  signal: AbortSignal,
): Promise<Accepted | typeof rebooted> {
  const { clock, random, rpcTimeoutMs } = options;
  const limits = { timeoutMs: rpcTimeoutMs, signal };
  for (let attempt = 1; ; attempt += 1) {
    const answer = await once(() => stopCalls[action].send(identified.agent, session.caller(), limits));
    if (!('kind' in answer)) return answer;
    const verdict = classifyFailure(answer, {
      step: 'RESTART',
      hasNextToken: session.hasNextToken,
      atFirstFencedCall: session.atFirstFencedCall,
      force: false,
      now: clock.now(),
      lockedForMs: 0,
    });
    if (mayHaveHadEffect(answer)) {
      const lost: LostReply = { options, action, session, identified, failure: answer, maxAttempts };
      const reconciled = await reconcileStop(lost, signal);
      if (reconciled.kind === 'ACCEPTED') return { message: reconciled.message, restartingInMs: undefined };
      if (reconciled.kind === 'BOOTED') return rebooted;
    }
    switch (verdict.kind) {
      case 'NEXT_TOKEN':
        session.useNextToken();
        continue;
      case 'OVERTAKE':
        session.overtake(verdict.fence);
        continue;
      case 'REBOOTED':
        return rebooted;
      case 'RETRY':
        if (attempt >= maxAttempts) throw toControlError(identified.found.identity, answer);
        await sleep(clock, Math.max(verdict.waitMs, backoffMs(attempt, backoff, random)), signal);
        continue;
      case 'START_OVER':
      case 'END':
        throw toControlError(identified.found.identity, answer, verdict.outcome);
    }
  }
}

async function once(call: () => Promise<Accepted>): Promise<Accepted | CallFailure> {
  try {
    return await call();
  } catch (error) {
    if (error instanceof NodeCallError) return error.failure;
    throw error;
  }
}
