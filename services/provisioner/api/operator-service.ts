// Implements slipway.provisioner.v1.OperatorService.

import { X509Certificate } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { z } from 'zod';
import {
  type OperatorServiceServer,
  OperatorServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/operators.js';
import { RpcError } from '../../../shared/grpc/errors.js';
import { unary } from '../../../shared/grpc/server/handler.js';
import type { Tls } from '../../../shared/grpc/server/load-tls.js';
import type { ServedService } from '../../../shared/grpc/server/server.js';
import type { Logger } from '../../../shared/telemetry/logger.js';
import { keySha256 } from '../../../shared/trust/ca-pin.js';
import { maxRevocations, sha256Pattern } from '../../../shared/trust/stored-revocations.js';
import type { TokenRevocations } from '../../../shared/trust/token-revocations.js';
import { storableText } from '../history/records/storable-text.js';
import type { Revocations } from '../operator/revocations.js';
import { choices, parseRequest } from './arguments.js';
import { callerOf } from './control-status.js';
import { served } from './rpcs.js';

const keyHashArgument = z.string().toLowerCase().regex(sha256Pattern, 'expected 64 hex digits');
const revokeSchema = z.object({
  keyHashes: choices(keyHashArgument, 500).refine((list) => list.length > 0, 'is empty'),
  name: z.string().transform((name) => storableText(name, 255)),
});
const listSchema = z.object({
  tokenFingerprint: keyHashArgument.optional(),
  tokenId: z.string().default(''),
});

/** @param member this provisioner's name in its cluster, if it has one */
export function operatorService(
  revocations: Revocations,
  tls: Tls | undefined,
  member: string | undefined,
  log: Logger,
  tokenRevocations?: TokenRevocations,
): ServedService {
  const implementation: OperatorServiceServer = {
    revokeOperator: unary(log, async (request: unknown, context) => {
      const { keyHashes, name } = parseRequest(revokeSchema, request);
      if (tls === undefined) {
        const message = 'cannot revoke a certificate: tls.mode is insecure, so callers need none';
        throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'TLS_OFF' });
      }
      if (keyHashes.includes(keySha256(new X509Certificate(tls.files.current.certificatePem)))) {
        const message = "cannot revoke the provisioner's own key; to withdraw it, replace the site CA";
        throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'SERVICE_KEY' });
      }
      if (!revocations.hasRoomFor(keyHashes)) {
        const message = `cannot store more than ${maxRevocations} revoked keys; use the revoked_tokens file`;
        throw new RpcError(status.RESOURCE_EXHAUSTED, message, { reason: 'REVOCATIONS_LIMIT' });
      }
      const reach = await revocations.revoke(keyHashes, name, storableText(callerOf(context), 255));
      return { ...reach, enforcedBy: [member ? `member ${member}` : 'the provisioner', ...reach.enforcedBy] };
    }),
    listRevokedOperators: unary(log, (request: unknown) => {
      const { tokenFingerprint: fingerprint, tokenId: id } = parseRequest(listSchema, request);
      const revoked = [...revocations.all].map(([keyHash, { at, ...who }]) => ({
        keyHash,
        ...who,
        time: new Date(at),
      }));
      if (fingerprint === undefined) return { revoked };
      return { revoked, tokenRevoked: tokenRevocations?.find({ fingerprint, id }) !== undefined };
    }),
  };
  return served(OperatorServiceService, implementation);
}
