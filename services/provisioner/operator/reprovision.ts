// Implements ReprovisionHost: restarts a configured node into provisioning mode, in which discovery sights it as usual.

import { backoffMs } from '../../../shared/async/backoff.js';
import { sleep } from '../../../shared/async/clock.js';
import type { Random } from '../../../shared/async/random.js';
import { type Identity, newRunId, type RunId } from '../../../shared/model/identity.js';
import type { Secret } from '../../../shared/trust/secret.js';
import { type CallFailure, NodeCallError, type RestartNotice } from '../model/node-agent.js';
import type { Fences } from '../run/fences.js';
import { classifyFailure, mayHaveHadEffect } from '../run/retry/retry-policy.js';
import { Session } from '../run/session.js';
import { ControlError } from './control-error.js';
import {
  type IdentifiedNode,
  type IdentifyOptions,
  type NodeLocation,
  withIdentifiedNode,
} from './identify-node.js';
import { toControlError } from './node-refusal.js';
import { type LostReply, reconcileReprovision } from './reconcile-reprovision.js';

export interface ReprovisionOptions extends IdentifyOptions {
  readonly tokens: () => readonly Secret[];
  readonly fences: Fences;
  readonly random: Random;
  /** The timeout for each attempt. */
  readonly rpcTimeoutMs: number;
}

/** The result of a request that the node accepted. */
export interface ReprovisionResult {
  readonly runId: RunId;
  /** Human-readable. */
  readonly message: string;
  /** Undefined if the node's reply was lost. */
  readonly restartingInMs: number | undefined;
}

const maxAttempts = 3;
const backoff = { initialMs: 500, maxMs: 5_000 };

/** The node rebooted without applying the request and must be identified again. */
const rebooted = Symbol('rebooted');

/**
 * Calls Reprovision and resolves when the node has accepted it.
 *
 * @throws ControlError if the node rejects the call or the result is unknown, or the signal's reason
 */
export async function reprovision(
  options: ReprovisionOptions,
  identity: Identity,
  location: NodeLocation,
  signal: AbortSignal,
): Promise<ReprovisionResult> {
  const { fences, tokens } = options;
  const session = new Session(newRunId(), fences.next(), tokens());
  const identifyAndCall = () =>
    withIdentifiedNode(options, identity, location, signal, async (identified) => {
      if (identified.found.provisioning) {
        const message = `${identity} is already in provisioning mode`;
        throw new ControlError('NOT_NOW', 'PROVISIONING', message);
      }
      session.setNode(identified.found);
      return await callWithRetries(options, session, identified, signal);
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
  return { runId: session.runId, ...answer };
}

type Accepted = Omit<ReprovisionResult, 'runId'>;

async function callWithRetries(
  options: ReprovisionOptions,
  session: Session,
  identified: IdentifiedNode,
  signal: AbortSignal,
): Promise<Accepted | typeof rebooted> {
  const { clock, random, rpcTimeoutMs } = options;
  const limits = { timeoutMs: rpcTimeoutMs, signal };
  for (let attempt = 1; ; attempt += 1) {
    const answer = await once(() => identified.agent.reprovision(session.caller(), limits));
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
      const lost: LostReply = { options, session, identified, failure: answer, maxAttempts };
      const reconciled = await reconcileReprovision(lost, signal);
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

async function once(call: () => Promise<RestartNotice>): Promise<RestartNotice | CallFailure> {
  try {
    return await call();
  } catch (error) {
    if (error instanceof NodeCallError) return error.failure;
    throw error;
  }
}
