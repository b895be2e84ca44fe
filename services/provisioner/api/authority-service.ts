// Implements slipway.provisioner.v1.AuthorityService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { messageOf } from '../../../shared/errors.ts';
import {
  type ApproveAuthoritiesRequest,
  type AuthorityServiceServer,
  AuthorityServiceService,
  type GetAuthoritiesRequest,
  ServiceAuthorities,
  ServiceReportState,
} from '../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { summariseSiteCas } from '../../../shared/tls/site-cas.ts';
import type { PeerSettings } from '../cluster/peer-settings.ts';
import type { DiscoveryCas } from '../cycle/sightings/discovery-cas.ts';
import type { CaApproval } from '../updates/site-ca/ca-approval.ts';
import { type CaSources, caSettings, nodeCaOf, siteCaOf, sshCaOf } from '../updates/site-ca/loaded-cas.ts';
import { parseRequest } from './arguments.ts';
import { callerOf } from './control-status.ts';
import { served } from './rpcs.ts';

const approvalSchema = z.object({
  nodeDigest: z.string(),
  sshDigest: z.string(),
  sshTrusted: z
    .array(z.string().regex(/^ssh-ed25519 [A-Za-z0-9+/]{68}$/, 'must be an Ed25519 public key'))
    .max(2),
});

export interface AuthorityServiceOptions {
  readonly sources: CaSources;
  readonly approval: Pick<CaApproval, 'approve' | 'sshTrusted'>;
  readonly peers: Pick<PeerSettings, 'describeDifferences'>;
  readonly discovery: Pick<DiscoveryCas, 'list'>;
  /** This member's name. Undefined without a cluster. */
  readonly member: string | undefined;
  readonly log: Logger;
}

/** Creates the authority service. */
export function authorityService(options: AuthorityServiceOptions): ServedService {
  const { sources, approval, peers, log } = options;
  const compare = async () => peers.describeDifferences(Object.keys(await caSettings(sources)));
  const loadedDigests = () => sources.enrolment.issuer?.authorities({ maxAgeMs: Number.POSITIVE_INFINITY });
  const storeFailed = unavailable('STORE_UNAVAILABLE', 'cannot access the approval of the CAs');
  const implementation: AuthorityServiceServer = {
    getAuthorities: unary(log, async ({ omitNode, compareMembers }: GetAuthoritiesRequest) => {
      const announced = await approval.sshTrusted().catch(storeFailed);
      const node = omitNode
        ? undefined
        : await nodeCaOf(sources).catch(unavailable('SIGNER_UNAVAILABLE', 'cannot read the node CA'));
      const digests = await loadedDigests();
      const [site, ssh, statements] = [siteCaOf(sources), sshCaOf(sources), sources.caStatements?.current];
      const sshDigest = digests?.SSH_HOST_CERTIFICATE ?? '';
      return {
        site: site && { ...site, digest: '' },
        node: node && { ...node, digest: digests?.TLS_CERTIFICATE ?? '' },
        ssh: ssh
          ? { trusted: announced.includes(ssh) ? announced : [ssh], signer: ssh, digest: sshDigest }
          : undefined,
        caStatement: statements && (statements.at(-1)?.number ?? 0),
        // Last, so that a reload during the call cannot pass for an agreement on the CAs above.
        memberDifferences: compareMembers ? await compare() : [],
      };
    }),
    listServiceAuthorities: unary(log, async () => ({ services: await listServices(options) })),
    approveAuthorities: unary(log, async (request: ApproveAuthoritiesRequest, context) => {
      const { nodeDigest: node, sshDigest: ssh, sshTrusted } = parseRequest(approvalSchema, request);
      const [loaded, differences] = [await loadedDigests(), await compare()];
      if ((node && node !== loaded?.TLS_CERTIFICATE) || (ssh && ssh !== loaded?.SSH_HOST_CERTIFICATE))
        differences.push('the provisioner has loaded other CAs');
      if (differences.length > 0) {
        const message = `cannot approve the CAs: ${differences.join('; ')}`;
        throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'AUTHORITIES_DIFFER' });
      }
      const authorities = { TLS_CERTIFICATE: node, SSH_HOST_CERTIFICATE: ssh };
      if (await approval.approve(authorities, sshTrusted).catch(storeFailed))
        log.info(
          { event: 'cas_approved', by: callerOf(context), node, ssh },
          'an operator approved the loaded CAs',
        );
      return {};
    }),
  };
  return served(AuthorityServiceService, implementation);
}

/** Lists this process and the discovery instances that it watches. */
async function listServices({
  sources,
  discovery,
  member,
}: AuthorityServiceOptions): Promise<ServiceAuthorities[]> {
  const own = ServiceAuthorities.create({
    ...summariseSiteCas(sources.tls?.files.current, sources.caStatements?.current),
    name: member === undefined ? 'provisioner' : `member ${member}`,
    state: ServiceReportState.REPORTED,
  });
  const seenBy = member === undefined ? [] : [member];
  const instances = (await discovery.list()).map(({ address, state, ...cas }) =>
    ServiceAuthorities.create({
      ...cas,
      name: `discovery ${address}`,
      state: ServiceReportState[state],
      seenBy,
    }),
  );
  return [own, ...instances];
}

function unavailable(reason: string, failure: string): (cause: unknown) => never {
  return (cause) => {
    throw new RpcError(status.UNAVAILABLE, `${failure}: ${messageOf(cause)}`, { reason, cause });
  };
}
