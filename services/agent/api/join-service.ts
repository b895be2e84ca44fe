// Implements JoinService, through which the node presents a JWT from its issuer.

import { status } from '@grpc/grpc-js';
import type { ServedAgent } from '../../../shared/agent/core/agent.ts';
import type { SiteCa } from '../../../shared/agent/site-ca/site-ca.ts';
import { messageOf } from '../../../shared/errors.ts';
import { type JoinServiceServer, JoinServiceService } from '../../../shared/gen/slipway/node/v1/join.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { keysOf } from '../../../shared/trust/ca-statement.ts';
import { joinAudience } from '../../../shared/trust/join.ts';
import { type JoinCommand, runJoinCommand } from '../platform/join-command.ts';
import { ownNameAndKey } from './own-identity.ts';

export interface JoinServiceOptions {
  /** Undefined if join_command is not set. */
  readonly join: JoinCommand | undefined;
  readonly ca: Pick<SiteCa, 'pem'>;
  /** Returns undefined between boots. */
  readonly currentAgent: () => ServedAgent | undefined;
  readonly log: Logger;
}

/** Returns the service, which only the provisioner may call. */
export function joinService({ join, ca, currentAgent, log }: JoinServiceOptions): ServedService {
  const fail = (reason: string, message: string) => {
    log.warn({ event: 'join_failed', reason }, `cannot present a JWT to the site: ${message}`);
    return new RpcError(status.FAILED_PRECONDITION, message, { reason });
  };
  const implementation: JoinServiceServer = {
    getJoinJwt: unary(log, async ({ siteCas }, { signal }) => {
      if (join === undefined) throw fail('JOIN_JWT_MISSING', 'the agent has no join_command');
      const trusted = keysOf(parseCertificates(ca.pem ?? ''));
      const site = siteCas.find((key) => trusted.includes(key));
      if (site === undefined)
        throw fail('JOIN_JWT_MISSING', "the agent trusts none of the provisioner's CAs");
      const audience = joinAudience(site, ownNameAndKey(currentAgent()).nodeKey);
      const jwt = await runJoinCommand(join, audience, signal).catch((error: unknown) => {
        throw fail('ISSUER_UNAVAILABLE', messageOf(error));
      });
      return { jwt: jwt.reveal() };
    }),
  };
  return { definition: JoinServiceService, implementation, access: { GetJoinJwt: ['provisioner'] } };
}
