// Builds the stored lists of credentials: revoked operators, revoked tokens and issued tokens.

import { type SignerSources, signLimitedToken } from '../../credentials/tokens/limited-token-signer.js';
import { IssuedTokens } from '../../identity/tokens/issued-tokens.js';
import type { RevocationKind } from '../../model/revocation.js';
import { Revocations } from '../../operator/revocations.js';
import type { Base } from './base.js';
import type { Network } from './transport.js';

export function createCredentialLists(
  { config, trust, keyedStore: store, events, clock }: Base,
  { sightings }: Network,
): { revocations: Record<RevocationKind, Revocations>; issuedTokens: IssuedTokens } {
  const common = { store, discovery: sightings, events, clock };
  const operators = new Revocations({ ...common, kind: 'operators', enforced: trust.tls?.revoked.published });
  const tokens = new Revocations({ ...common, kind: 'tokens', enforced: trust.tokenRevocations });
  const sources: SignerSources = {
    hasNodeKeys: config.node_keys !== 'off',
    keyFile: config.jwt_signing_key,
    verificationKey: trust.verificationKey,
    secrets: trust.tokens,
    tls: () => trust.tls?.files.current,
  };
  const issuedTokens = new IssuedTokens({
    store,
    sign: (terms, now) => signLimitedToken(sources, terms, now),
    revocations: tokens,
    tokenRevocations: trust.tokenRevocations,
    events,
    clock,
  });
  return { revocations: { operators, tokens }, issuedTokens };
}
