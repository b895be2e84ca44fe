// Builds the stored lists of credentials: operators, revoked operators, revoked tokens and issued tokens.

import { compileRoles } from '../../../../shared/tls/roles.ts';
import { type SignerSources, signLimitedToken } from '../../content/tokens/limited-token-signer.ts';
import { IssuedTokens } from '../../identity/tokens/issued-tokens.ts';
import type { RevocationKind } from '../../model/revocation.ts';
import { IssuedFiles } from '../../operator/certificates/issued-files.ts';
import { KnownCertificates } from '../../operator/certificates/known-certificates.ts';
import { OperatorDirectory } from '../../operator/certificates/operator-directory.ts';
import { Revocations } from '../../operator/revocations.ts';
import type { Base } from './base.ts';
import type { Network } from './transport.ts';

export function createCredentialLists(
  base: Base,
  { sightings }: Network,
): {
  revocations: Record<RevocationKind, Revocations>;
  issuedTokens: IssuedTokens;
  operatorDirectory: OperatorDirectory | undefined;
} {
  const { config, trust, runtime, keyedStore: store } = base;
  const common = { ...runtime, store, discovery: sightings };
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
    ...runtime,
    store,
    sign: (terms, now) => signLimitedToken(sources, terms, now),
    verificationKey: trust.verificationKey,
    revocations: tokens,
    tokenRevocations: trust.tokenRevocations,
  });
  return {
    revocations: { operators, tokens },
    issuedTokens,
    operatorDirectory: createOperatorDirectory(base),
  };
}

function createOperatorDirectory({
  config,
  trust,
  keyedStore,
  runtime,
}: Base): OperatorDirectory | undefined {
  const { tls } = trust;
  if (tls === undefined || config.tls.ca === undefined) return undefined;
  return new OperatorDirectory({
    ...runtime,
    known: new KnownCertificates({ ...runtime, store: keyedStore, revoked: tls.revoked }),
    files: new IssuedFiles(config.tls.ca),
    caPem: () => tls.files.current.caPem,
    rolesOf: compileRoles(config.tls.roles),
    revoked: tls.revoked,
  });
}
