// Implements slipway.provisioner.v1.PeerService, which executes the calls that other members forward.

import { createHash, timingSafeEqual } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import {
  type ForwardRequest,
  ForwardResponse,
  type GetSettingsRequest,
  type PeerServiceServer,
  PeerServiceService,
  type SurveyNodesRequest,
} from '../../../../shared/gen/slipway/provisioner/v1/cluster.js';
import { invalidField, RpcError } from '../../../../shared/grpc/errors.js';
import { certificateRevoked } from '../../../../shared/grpc/server/certificate-authenticator.js';
import { unary } from '../../../../shared/grpc/server/handler.js';
import type { ServedService } from '../../../../shared/grpc/server/server.js';
import { encodeDetails } from '../../../../shared/grpc/status-details.js';
import type { Logger } from '../../../../shared/telemetry/logger.js';
import { printable } from '../../../../shared/telemetry/printable.js';
import { clip } from '../../../../shared/text.js';
import type { NodeSelector } from '../../selection/selector.js';
import { served } from '../rpcs.js';
import { type Carrier, callLocally, type LocalMethod } from './local-method.js';
import { isExecutableHere, keyOf } from './owner-call.js';
import type { Cluster } from './routed-call.js';
import { parseQuery } from './surveys.js';

const maxCallerBytes = 1024;

/** @param methods by path */
export function peerService(
  methods: ReadonlyMap<string, LocalMethod>,
  cluster: Cluster,
  nodes: Pick<NodeSelector, 'surveyOwnNodes'>,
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
    if (method === undefined) throw invalidField('path', 'is not an RPC that is forwarded');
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
    getSettings: unary(log, async ({ peerToken }: GetSettingsRequest) => {
      checkToken(peerToken);
      return { digests: await cluster.digestSettings(peerToken) };
    }),
    surveyNodes: unary(log, async ({ peerToken, queryJson }: SurveyNodesRequest) => {
      checkToken(peerToken);
      return { resultJson: JSON.stringify(await nodes.surveyOwnNodes(parseQuery(queryJson))) };
    }),
  };
  return served(PeerServiceService, implementation);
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
