// Queries a node's run status after a lost reply or a reboot.

import type { AgentReason } from '../../../../../shared/grpc/reasons.ts';
import type { StepName } from '../../../model/event.ts';
import type {
  CallFailure,
  CallLimits,
  NodeAgent,
  NodeDescription,
  RunStatus,
} from '../../../model/node-agent.ts';
import { type RunContext, required } from '../run-context.ts';
import type { Session } from '../session.ts';
import { type Attempt, attemptOnce } from './attempt.ts';
import type { AfterReboot, StatusAnswer } from './reconcile.ts';
import { showsAnotherCertificate } from './retry-policy.ts';

/** Queries the run's status once. */
export async function queryRunStatus(
  run: RunContext,
  step: StepName,
): Promise<StatusAnswer | { readonly kind: 'ABORTED' }> {
  const answer = await query(run, step, required(run.node, 'the node'));
  switch (answer.kind) {
    case 'ABORTED':
      return answer;
    case 'REPLY':
      return { kind: 'STATUS', status: answer.value };
    case 'FAILED':
      // The connection is pinned to the previous boot's certificate, so it cannot query the new boot.
      if (showsAnotherCertificate(answer.failure)) return { kind: 'REBOOTED', into: { kind: 'UNKNOWN' } };
      return isRefusedWith(answer.failure, 'REBOOTED')
        ? { kind: 'REBOOTED', into: await inspectAfterReboot(run, step) }
        : { kind: 'FAILED', failure: answer.failure };
  }
}

/** Determines the state of the run's node after a reboot. */
export async function inspectAfterReboot(run: RunContext, step: StepName): Promise<AfterReboot> {
  const unknown: AfterReboot = { kind: 'UNKNOWN' };
  const options = {
    step,
    rpc: 'Identify',
    timeoutMs: run.settings.identifyTimeoutMs,
    hasEffects: true,
  } as const;
  const identified = await attemptOnce(run, options, (limits) => run.agent.identify(limits));
  if (identified.kind !== 'REPLY') return unknown;
  const node = identified.value;
  if (node.identity !== run.task.node.identity || node.bootId === run.session.bootId) return unknown;
  if (node.provisioning) return { kind: 'PROVISIONING' };
  const answer = await query(run, step, node);
  if (answer.kind !== 'REPLY' || answer.value.stage !== 'CONFIRMED') return unknown;
  return { kind: 'CONFIRMED', configurationDigest: answer.value.configurationDigest };
}

/**
 * Calls GetRunStatus for the session's run, trying each secret until the node accepts one.
 *
 * @throws NodeCallError; the signal's reason
 */
export async function getRunStatus(
  agent: NodeAgent,
  session: Session,
  node: NodeDescription,
  limits: CallLimits,
): Promise<RunStatus> {
  return await session.withEachSecret(() => agent.getRunStatus(session.caller(node), limits));
}

function query(run: RunContext, step: StepName, node: NodeDescription): Promise<Attempt<RunStatus>> {
  // `hasEffects` keeps an interruption from aborting the query, whose answer decides the outcome.
  const options = {
    step,
    rpc: 'GetRunStatus',
    timeoutMs: run.settings.rpcTimeoutMs,
    hasEffects: true,
  } as const;
  return attemptOnce(run, options, (limits) => getRunStatus(run.agent, run.session, node, limits));
}

function isRefusedWith(failure: CallFailure, reason: AgentReason): boolean {
  return failure.kind === 'STATUS' && failure.reason === reason;
}
