// Implements slipway.provisioner.v1.PeerService, which executes the calls that other members forward.

import { createHash, timingSafeEqual } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import {
  type ForwardRequest,
  ForwardResponse,
  type GetSettingsRequest,
  type LoadCandidateRequest,
  type PeerServiceServer,
  PeerServiceService,
  type PlanShareRequest,
  type SurveyNodesRequest,
} from '../../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import { RevisionFiles } from '../../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { invalidField, RpcError } from '../../../../shared/grpc/errors.ts';
import { certificateRevoked } from '../../../../shared/grpc/server/certificate-authenticator.ts';
import { unary } from '../../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../../shared/grpc/server/server.ts';
import { encodeDetails } from '../../../../shared/grpc/status-details.ts';
import { secretNamePattern } from '../../../../shared/model/secret-name.ts';
import type { Logger } from '../../../../shared/telemetry/logger.ts';
import { printable } from '../../../../shared/telemetry/printable.ts';
import { clip } from '../../../../shared/text.ts';
import type { NodeSelector } from '../../monitoring/selection/selector.ts';
import type { Planner } from '../../updates/plan/planner.ts';
import type { Publisher } from '../../updates/revisions/publisher.ts';
import { publishingOff, withRevisionErrors } from '../revision-service.ts';
import { served } from '../rpcs.ts';
import { type Carrier, callLocally, type LocalMethod } from './local-method.ts';
import { isExecutableHere, keyOf } from './owner-call.ts';
import { parseShareRequest } from './plan-peers.ts';
import type { Cluster } from './routed-call.ts';
import { parseQuery } from './surveys.ts';

/** The components that work on this member's nodes for the others. */
export interface PeerParts {
  readonly nodes: Pick<NodeSelector, 'surveyOwnNodes'>;
  readonly planner: Pick<Planner, 'ownShare'>;
  /** Returns undefined if the site does not publish its profiles. */
  readonly publisher: () => Pick<Publisher, 'load' | 'candidate'> | undefined;
}

const maxCallerBytes = 1024;

/** @param methods by path */
export function peerService(
  methods: ReadonlyMap<string, LocalMethod>,
  cluster: Cluster,
  parts: PeerParts,
  log: Logger,
): ServedService {
  const { membership } = cluster;
  const checkToken = (peerToken: string) => {
    const { self } = membership;
    // The role alone is not enough: it is also given to other sites' provisioners, and is not checked without TLS.
    if (!timingSafeEqual(digest(peerToken), digest(self.peerToken))) {
      const message = `the call is not for this process of ${self.name}; check each member's cluster.advertise`;
      throw new RpcError(status.UNAVAILABLE, message, { reason: 'WRONG_MEMBER' });
    }
  };
  const execute = async (forwarded: ForwardRequest, call: Carrier) => {
    const { peerToken, caller, callerKeyHash = '', path, request: bytes } = forwarded;
    checkToken(peerToken);
    const method = methods.get(path);
    if (method === undefined)
      throw new RpcError(status.UNIMPLEMENTED, 'this release does not forward the RPC');
    const request = decode(method, bytes);
    const { route } = method;
    if (route.to === 'OWNER' && !isExecutableHere(cluster, route, keyOf(route, request))) {
      const message = membership.suspendedReason ?? "it does not own the host's partition yet";
      throw new RpcError(status.UNAVAILABLE, message, { reason: 'NOT_OWNER' });
    }
    try {
      // The first member has already applied a revocation, which may be of the caller's own key.
      const isRevocation = route.to === 'ALL' && route.merge === 'REVOKE';
      if (!isRevocation && cluster.revoked?.has(callerKeyHash)) throw certificateRevoked();
      const response = await callLocally(method, request, call, printable(clip(caller, maxCallerBytes)));
      return { ...ForwardResponse.create(), response: method.definition.responseSerialize(response) };
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      const { code, message } = error;
      const details = encodeDetails({ ...error, message }) ?? Buffer.of();
      return { response: Buffer.of(), code, message, details };
    }
  };
  const implementation: PeerServiceServer = {
    forward: (call, callback) =>
      unary(log, (request: ForwardRequest) => execute(request, call))(call, callback),
    getSettings: unary(log, async ({ peerToken, secretName }: GetSettingsRequest) => {
      checkToken(peerToken);
      if (secretName !== undefined && !secretNamePattern.test(secretName))
        throw invalidField('secret_name', 'is not the name of a secret');
      return { digests: await cluster.digestSettings(peerToken, secretName) };
    }),
    surveyNodes: unary(log, async ({ peerToken, queryJson }: SurveyNodesRequest) => {
      checkToken(peerToken);
      return { resultJson: JSON.stringify(await parts.nodes.surveyOwnNodes(parseQuery(queryJson))) };
    }),
    planShare: unary(log, async ({ peerToken, requestJson }: PlanShareRequest, { signal }) => {
      checkToken(peerToken);
      const request = parseShareRequest(requestJson);
      const share = await withRevisionErrors(
        () => plannerOf(parts, request.candidate).ownShare(request, signal),
        signal,
      );
      return { shareJson: JSON.stringify(share) };
    }),
    loadCandidate: unary(log, async ({ peerToken, files }: LoadCandidateRequest, { signal }) => {
      checkToken(peerToken);
      await withRevisionErrors(() => publisherOf(parts).load(RevisionFiles.decode(files), signal), signal);
      return {};
    }),
  };
  return served(PeerServiceService, implementation);
}

/** @throws RpcError; ControlError */
function plannerOf(parts: PeerParts, candidate: string | undefined): PeerParts['planner'] {
  return candidate === undefined ? parts.planner : publisherOf(parts).candidate(candidate).planner;
}

/** @throws RpcError */
function publisherOf(parts: PeerParts): Pick<Publisher, 'load' | 'candidate'> {
  const publisher = parts.publisher();
  if (publisher === undefined) throw publishingOff();
  return publisher;
}

function decode({ definition }: LocalMethod, bytes: Uint8Array): unknown {
  try {
    return definition.requestDeserialize(Buffer.from(bytes));
  } catch {
    throw invalidField('request', 'cannot be decoded');
  }
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
