// Checks that a node has the listed TPM, through credential activation.

import { randomBytes, timingSafeEqual, type X509Certificate } from 'node:crypto';
import { isSameKey } from '../../../../shared/trust/same-key.ts';
import {
  ekSha256,
  parseTpmPublic,
  TpmFormatError,
  type TpmSubject,
  tpmProof,
} from '../../../../shared/trust/tpm.ts';
import { type CallLimits, NodeCallError, type NodeTpm } from '../../model/node-agent.ts';
import type { TpmFailure, VerifiedTpm } from '../../model/tpm.ts';
import { certifiedKey } from './ek-certificate.ts';
import { makeCredential } from './make-credential.ts';

export interface ExpectedTpm {
  readonly hash: string;
  /** Undefined if certificates are not checked. */
  readonly authorities: readonly X509Certificate[] | undefined;
  /** Unix milliseconds. */
  readonly now: number;
}

const unsupported = 'its agent has no TPM support';
const maxEndorsementKeys = 8;
/** fixedTPM, fixedParent, sensitiveDataOrigin, restricted and sign. */
const attestationKeyAttributes = 0x5_0032;

/** @throws NodeCallError if a call fails for a reason other than the TPM; the signal's reason */
export async function attest(
  tpm: NodeTpm | undefined,
  subject: TpmSubject,
  expected: ExpectedTpm,
  limits: CallLimits,
): Promise<VerifiedTpm | TpmFailure> {
  if (tpm === undefined) return unavailable(unsupported);
  try {
    return await exchange(tpm, subject, expected, limits);
  } catch (error) {
    if (error instanceof TpmFormatError)
      return mismatch(`the machine sent an unusable TPM key: ${error.message}`);
    const failure = error instanceof NodeCallError ? error.failure : undefined;
    if (
      failure?.kind !== 'STATUS' ||
      (failure.code !== 'UNIMPLEMENTED' && failure.reason !== 'TPM_UNAVAILABLE')
    )
      throw error;
    return unavailable(failure.code === 'UNIMPLEMENTED' ? unsupported : failure.message);
  }
}

async function exchange(
  tpm: NodeTpm,
  subject: TpmSubject,
  { hash, authorities, now }: ExpectedTpm,
  limits: CallLimits,
): Promise<VerifiedTpm | TpmFailure> {
  const { endorsementKeys, attestationKey, intermediates } = await tpm.getKeys(limits);
  const offered = endorsementKeys
    .slice(0, maxEndorsementKeys)
    .map(({ publicArea, certificate }) => ({ ...parseTpmPublic(publicArea), certificate }));
  const ek = offered.find(({ key }) => ekSha256(key) === hash);
  if (ek === undefined) {
    const found = offered.map(({ key }) => ekSha256(key)).join(', ') || 'none';
    return mismatch(
      `the name is listed with the TPM ${hash}, but the machine's endorsement keys are ${found}`,
    );
  }
  const key = authorities ? certifiedKey({ ...ek, intermediates }, authorities, now) : ek.key;
  if (typeof key === 'string') return { reason: 'TPM_CERTIFICATE_INVALID', message: key };
  if (!isSameKey(key, ek.key))
    return { reason: 'TPM_CERTIFICATE_INVALID', message: "the TPM's certificate is for another key" };
  const { name, attributes } = parseTpmPublic(attestationKey);
  if (ek.aesBits === 0 || (attributes & attestationKeyAttributes) !== attestationKeyAttributes)
    return mismatch(
      "the machine's keys do not have the attributes of an endorsement key and an attestation key",
    );

  const secret = randomBytes(32);
  const credential = makeCredential({ ...ek, key }, name, secret);
  const proof = await tpm.activate({ algorithm: ek.algorithm, credential, runId: subject.runId }, limits);
  const wanted = tpmProof(secret, subject);
  return proof.length === wanted.length && timingSafeEqual(proof, wanted)
    ? { ekSha256: hash, certified: authorities !== undefined }
    : mismatch(
        'the machine sent the listed endorsement key, but no valid proof for its name, node key and run',
      );
}

function unavailable(why: string): TpmFailure {
  return {
    reason: 'TPM_UNAVAILABLE',
    message: `the name needs a TPM, but the machine cannot use one: ${why}`,
  };
}

function mismatch(message: string): TpmFailure {
  return { reason: 'TPM_MISMATCH', message };
}
