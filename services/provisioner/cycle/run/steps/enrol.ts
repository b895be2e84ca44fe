// ENROL step: binds the name to the node's key, or checks the existing binding. For a node with a key, it takes the
// place of the token check in GET_JWT.

import { type Applicant, proofOutdated, type Rejection } from '../../../model/binding.ts';
import type { StepName } from '../../../model/event.ts';
import { joinCallTimeoutMs } from '../../../model/join.ts';
import { isProofDue, maxProofs } from '../../../model/run-bindings.ts';
import { attestationTimeoutMs } from '../../../model/tpm.ts';
import { callNode } from '../retry/retry-loop.ts';
import { failStep, type RunContext, required, type StepResult } from '../run-context.ts';
import { recheckToken } from '../token-check.ts';

const proofCalls = {
  JWT_DUE: { rpc: 'GetJoinJwt', timeoutMs: joinCallTimeoutMs },
  ATTESTATION_DUE: { rpc: 'ActivateCredential', timeoutMs: attestationTimeoutMs },
} as const;

/** Returns true if the site uses the key of the run's node. */
export function usesNodeKey({ node }: RunContext): boolean {
  return node?.enrolment !== undefined;
}

export async function enrol(run: RunContext, maxAttempts: number): Promise<StepResult> {
  const startedAt = run.clock.monotonic();
  const { identity, nodeKey } = required(run.node, 'the node');
  const token = required(run.token, 'the token');
  let applicant: Applicant = {
    identity,
    nodeKey: required(nodeKey, 'the node key'),
    address: run.task.node.address,
  };
  const bindings = required(run.bindings, 'the bindings');
  let result = await bindings.enrol(applicant, token.jwt);
  for (let proofs = 0; proofs < maxProofs && isProofDue(result); proofs++) {
    const due = result;
    const proved = await callNode(run, {
      step: 'ENROL',
      maxAttempts,
      ...proofCalls[due.kind],
      fenced: false,
      attempt: (limits) =>
        bindings.prove(due, { agent: run.agent, applicant, runId: run.session.runId }, limits),
    });
    if (proved.kind !== 'REPLY') return proved;
    applicant = proved.value;
    result = await bindings.enrol(applicant, token.jwt);
  }
  if (isProofDue(result)) result = proofOutdated;
  if (result.kind !== 'BOUND') return reject(run, 'ENROL', result, run.clock.monotonic() - startedAt);
  run.token = { ...token, claimsJson: result.claimsJson };
  run.tpm = result.tpm;
  run.join = result.join;
  return { kind: 'COMPLETED', tries: 1 };
}

/**
 * Returns why the node may no longer receive the helper's decision. Its token may have been withdrawn, or its name
 * retired or given away, while the run waited for the helper or for signing credentials.
 */
export async function recheckRight(run: RunContext): Promise<Rejection | undefined> {
  const node = required(run.node, 'the node');
  if (!usesNodeKey(run)) {
    const withdrawn = run.token && (await recheckToken(run, run.token.jwt));
    return withdrawn ?? (await run.bindings?.settle({ identity: node.identity }));
  }
  const rejection = await run.bindings?.settle(node);
  if (rejection === undefined) run.session.setNode({ ...node, enrolment: 'bound' });
  return rejection;
}

/** Ends the run at a step. */
export function reject(run: RunContext, step: StepName, outcome: Rejection, durationMs: number): StepResult {
  return outcome.kind === 'FAILED' ? failStep(run, step, outcome, durationMs) : { kind: 'ENDED', outcome };
}
