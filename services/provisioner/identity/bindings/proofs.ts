// Requests and checks the proofs that a name can need beside a token: a JWT and a TPM.
//
// A machine must prove itself until its binding is settled, which happens when it is sent a configuration or has used
// its approval. A settled node keeps its name if its join rule or its row in `attestation.tpm` is added, changed or
// removed. The new rule or row applies when the name next gets a new key. Without a row, that key needs no TPM,
// unless `attestation.required` refuses it.
//
// A binding that is not settled is checked against the current rule or row at its next run, and a failed proof
// withdraws it. A first enrolment then frees the name, and an approval is undone. For example, a machine enrols but
// is never configured, and an operator then lists its name with another TPM. Its next run fails and frees the name.
// If that machine stays off, the name stays bound until the operator approves the machine with the listed TPM.
//
// A configured node that has no binding yet keeps its configuration, but is bound only once it passes the proofs.

import type { Identity } from '../../../../shared/model/identity.ts';
import { required } from '../../cycle/run/run-context.ts';
import { type Applicant, type Binding, type NamePolicy, needsJwt, needsTpm } from '../../model/binding.ts';
import { joinReasons, type VerifiedJoin } from '../../model/join.ts';
import type { CallLimits } from '../../model/node-agent.ts';
import type { ProofDue, Prover } from '../../model/run-bindings.ts';
import { tpmReasons, type VerifiedTpm } from '../../model/tpm.ts';
import { attest } from '../attestation/attest.ts';
import type { TpmList } from '../attestation/tpm-list.ts';
import type { JoinRules } from '../join/join-rules.ts';
import { ProofDueError, RejectedError } from './rejections.ts';

export interface ProofPolicy extends NamePolicy {
  readonly tpms?: Pick<TpmList, 'covers' | 'hashOf' | 'authoritiesFor'> | undefined;
  readonly joinRules?: JoinRules | undefined;
}

/** Returns the applicant with the result of the proof. @throws NodeCallError; the signal's reason */
export async function requestProof(
  { tpms, joinRules }: ProofPolicy,
  due: ProofDue,
  { agent, applicant, runId }: Prover,
  limits: CallLimits,
  now: number,
): Promise<Applicant> {
  if (due.kind === 'JWT_DUE') {
    const join = await required(joinRules, 'the join rules').verify(
      agent,
      applicant,
      due.rule,
      limits.signal,
    );
    return { ...applicant, join };
  }
  const { identity, nodeKey } = applicant;
  const expected = { hash: tpms?.hashOf(identity) ?? '', authorities: tpms?.authoritiesFor(identity), now };
  return {
    ...applicant,
    attestation: await attest(agent.tpm, { identity, nodeKey, runId }, expected, limits),
  };
}

/**
 * Returns the results to store in the machine's binding.
 *
 * @param binding undefined unless it has the machine's key
 * @param tokenRule the join rule that the machine's token names
 * @throws ProofDueError; RejectedError if the machine has failed a proof
 */
export function checkProofs(
  policy: ProofPolicy,
  binding: Binding | undefined,
  node: Pick<Applicant, 'identity' | 'join' | 'attestation'>,
  tokenRule?: string,
): Pick<Binding, 'join' | 'tpm'> {
  const join = needsJwt(binding, node.identity, policy)
    ? verifiedJoin(policy, node, tokenRule)
    : binding?.join;
  const tpm = needsTpm(binding, node.identity, policy) ? verifiedTpm(policy, node) : binding?.tpm;
  return { join, tpm };
}

/** Keeps a join token from enrolling a name that needs no JWT of its rule. @throws RejectedError */
export function checkTokenRule({ joinRules }: ProofPolicy, name: string, identity: Identity): void {
  const rule = joinRules?.named(name);
  if (rule === undefined) {
    const message = `the token is for the join rule ${name}, which this provisioner does not have`;
    throw new RejectedError({ reason: 'JOIN_RULE_UNKNOWN', message });
  }
  if (rule.covers(identity)) return;
  const message = `the token is for the join rule ${name}, which does not cover the name ${identity}`;
  throw new RejectedError({ reason: 'JOIN_NAME_MISMATCH', message });
}

export function isFailedProof(reason: string): boolean {
  return [...joinReasons, ...tpmReasons].some((each) => each === reason);
}

function verifiedJoin(
  { joinRules }: ProofPolicy,
  { identity, join }: Pick<Applicant, 'identity' | 'join'>,
  rule: string | undefined,
): VerifiedJoin {
  if (!joinRules?.covers(identity)) {
    const message = `the join rule under which ${identity} began to enrol no longer covers it`;
    throw new RejectedError({ reason: 'JOIN_RULE_UNKNOWN', message });
  }
  if (join === undefined) throw new ProofDueError({ kind: 'JWT_DUE', rule });
  if ('reason' in join) throw new RejectedError(join);
  return join;
}

function verifiedTpm(
  { tpms }: ProofPolicy,
  { identity, attestation }: Pick<Applicant, 'identity' | 'attestation'>,
): VerifiedTpm {
  const hash = tpms?.hashOf(identity);
  if (hash === undefined) {
    const message = `attestation.required is on, and attestation.tpm has no row for ${identity}`;
    throw new RejectedError({ reason: 'TPM_NOT_LISTED', message });
  }
  if (attestation !== undefined && 'reason' in attestation) throw new RejectedError(attestation);
  if (attestation?.ekSha256 !== hash) throw new ProofDueError({ kind: 'ATTESTATION_DUE' });
  return attestation;
}
