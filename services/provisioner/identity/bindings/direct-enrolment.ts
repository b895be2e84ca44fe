// Enrols a configured node outside a run, with the proofs that its name needs.

import type { RunId } from '../../../../shared/model/identity.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { TaskFailure } from '../../cycle/run/retry/node-tasks.ts';
import { type Applicant, proofOutdated } from '../../model/binding.ts';
import type { NodeAgent } from '../../model/node-agent.ts';
import { isProofDue, maxProofs } from '../../model/run-bindings.ts';
import { attestationTimeoutMs } from '../../model/tpm.ts';
import type { Enroller } from './enroller.ts';

export interface DirectEnrolment {
  readonly agent: NodeAgent;
  readonly node: Applicant;
  readonly token: Secret | undefined;
  /** False if the node is about to be provisioned again, so that its binding is provisional. */
  readonly staysConfigured: boolean;
  readonly runId: RunId;
  readonly signal: AbortSignal;
}

/** Returns undefined if the name is now bound to the node. @throws NodeCallError; the signal's reason */
export async function enrolDirectly(
  enroller: Pick<Enroller, 'enrol' | 'prove'>,
  { agent, node, token, staysConfigured, runId, signal }: DirectEnrolment,
): Promise<TaskFailure | undefined> {
  let applicant = node;
  signal.throwIfAborted();
  let result = await enroller.enrol(applicant, token, staysConfigured);
  for (let proofs = 0; proofs < maxProofs && isProofDue(result); proofs++) {
    applicant = await enroller.prove(
      result,
      { agent, applicant, runId },
      { timeoutMs: attestationTimeoutMs, signal },
    );
    signal.throwIfAborted();
    result = await enroller.enrol(applicant, token, staysConfigured);
  }
  if (isProofDue(result)) result = proofOutdated;
  if (result.kind === 'BOUND') return undefined;
  return {
    why: result.message,
    cause: result.kind === 'DEFERRED' ? result.cause : result.reason,
    isTransient: result.kind === 'DEFERRED' && result.retryAfterMs !== undefined,
  };
}
