// Decides whether a revoked token stops a machine that has its name, but has not received its first configuration.
//
// An enrolled node normally needs no token. Until it has accepted a configuration, however, revoking its token fails
// its runs with TOKEN_REVOKED, even if it was approved. It keeps its name, and continues if it presents a valid
// token, or if an operator approves its key by fingerprint after the revocation.
//
// The order of the approval and the revocation therefore matters. An entry of `revoked_tokens` can get a later time
// when the provisioner restarts with a changed file. The binding records the override as soon as the machine's token
// is known, so the operator has to approve again only if such a restart comes before the machine has presented its
// token.

import { isDeepStrictEqual } from 'node:util';
import { ignoreErrors } from '../../../../shared/errors.ts';
import { readProvisioningToken, unlimitedSinceOf } from '../../../../shared/trust/provisioning-token.ts';
import type { TokenNames } from '../../../../shared/trust/revoked-tokens.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import type { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import type { Unconfigured } from '../../model/binding.ts';
import { findRun, type NodeRecord } from '../../model/node-record.ts';
import type { NewBinding } from './bindings.ts';

export type RevocationEffect =
  | { readonly kind: 'NONE' }
  /** An operator has approved the machine's key since the revocation. */
  | { readonly kind: 'OVERRIDDEN'; readonly fingerprints: readonly string[] }
  | { readonly kind: 'STOPPED'; readonly reason: 'TOKEN_REVOKED'; readonly message: string };

/** `revoked_tokens` cannot list a longer ID. */
const maxIdLength = 256;

/** Returns undefined if the machine has received a configuration. */
export function unconfiguredOf(
  binding: NewBinding,
  record: NodeRecord | undefined,
): Unconfigured | undefined {
  // A crash, or release 0.5.0, can leave the property set after a delivery.
  if (hasConfirmedDelivery(binding, record)) return undefined;
  if (binding.unconfigured !== undefined) return binding.unconfigured;
  // Releases up to 0.5.0 wrote only these properties.
  return binding.unusedApproval || binding.provisional ? {} : undefined;
}

/**
 * Checks the tokens that the binding records too, because a machine can withhold a token that it presented earlier.
 *
 * @param presented the token that the machine has now
 */
export function revocationEffect(
  revocations: Pick<TokenRevocations, 'find'> | undefined,
  binding: NewBinding,
  record: NodeRecord | undefined,
  presented?: TokenNames,
): RevocationEffect {
  const unconfigured = unconfiguredOf(binding, record);
  if (unconfigured === undefined) return { kind: 'NONE' };
  const tokens = [unconfigured.token, enrollingToken(binding), presented].filter(
    (token) => token !== undefined,
  );
  const { verifiedAt = 0, overridden = [] } = unconfigured;
  const fingerprints = new Set<string>();
  for (const token of tokens) {
    const revocation = revocations?.find(token);
    if (revocation === undefined) continue;
    if (revocation.at >= verifiedAt && !overridden.includes(token.fingerprint))
      return { kind: 'STOPPED', reason: 'TOKEN_REVOKED', message: revocation.message };
    fingerprints.add(token.fingerprint);
  }
  return fingerprints.size === 0 ? { kind: 'NONE' } : { kind: 'OVERRIDDEN', fingerprints: [...fingerprints] };
}

/** Records an override in the binding, because an entry of `revoked_tokens` can get a later time at the next start. */
export function withOverride(binding: NewBinding, effect: RevocationEffect): NewBinding {
  if (effect.kind !== 'OVERRIDDEN') return binding;
  if (isDeepStrictEqual(binding.unconfigured?.overridden, effect.fingerprints)) return binding;
  return { ...binding, unconfigured: { ...binding.unconfigured, overridden: effect.fingerprints } };
}

/** Does not verify the token, so the result may only be used to refuse its holder. */
export function namesOfToken(token: Secret | undefined): TokenNames | undefined {
  if (token === undefined) return undefined;
  const claims = ignoreErrors(() => readProvisioningToken(token.reveal()));
  if (claims === undefined) return undefined;
  const isListable = claims.id.length <= maxIdLength && /^[!-~]*$/.test(claims.id);
  return {
    fingerprint: claims.fingerprint,
    id: isListable ? claims.id : '',
    unlimitedSince: claims.unlimitedSince,
  };
}

/** Returns undefined if no token has enrolled the node. */
export function enrollingToken({ token, claims = '{}' }: NewBinding): TokenNames | undefined {
  if (token === undefined) return undefined;
  const id = String(ignoreErrors(() => JSON.parse(claims).jti) ?? '');
  return { fingerprint: token, id, unlimitedSince: unlimitedSinceOf(claims) };
}

/** A confirmation alone can be the node's own claim, so the record must also have the run. */
function hasConfirmedDelivery({ boundAt = 0 }: NewBinding, record: NodeRecord | undefined): boolean {
  if (record?.confirmed === undefined) return false;
  const run = findRun(record, record.confirmed.runId);
  return Boolean(run?.configurationDigest) && (run?.endedAt ?? 0) > boundAt;
}
