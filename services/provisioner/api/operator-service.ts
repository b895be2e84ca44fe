// Implements slipway.provisioner.v1.OperatorService.

import { X509Certificate } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import {
  type ListOperatorsResponse,
  type OperatorServiceServer,
  OperatorServiceService,
  type RecordOperatorsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/operators.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import type { Tls } from '../../../shared/grpc/server/load-tls.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { optionalTimestamp } from '../../../shared/grpc/time.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { tryParseCertificate } from '../../../shared/tls/certificate-chain.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import { maxRevocations, sha256Pattern } from '../../../shared/trust/stored-revocations.ts';
import type { TokenRevocations } from '../../../shared/trust/token-revocations.ts';
import type { OperatorDirectory } from '../operator/certificates/operator-directory.ts';
import type { Revocations } from '../operator/revocations.ts';
import { storableText } from '../state/records/storable-text.ts';
import { choices, parseRequest } from './arguments.ts';
import { callerOf } from './control-status.ts';
import { served } from './rpcs.ts';

/** The keys in one RevokeOperator call. @limit credentials `INVALID_ARGUMENT`. */
const maxKeysPerCall = 500;
/** The characters of the operator's name in a RevokeOperator call. @limit credentials The name is truncated. */
const maxNameLength = 255;
/** The certificates in one RecordOperators call. @limit credentials `INVALID_ARGUMENT`. */
const maxCertificatesPerCall = 100;

const keyHashArgument = z.string().toLowerCase().regex(sha256Pattern, 'expected 64 hex digits');
const revokeSchema = z.object({
  keyHashes: choices(keyHashArgument, maxKeysPerCall).refine((list) => list.length > 0, 'is empty'),
  name: z.string().transform((name) => storableText(name, maxNameLength)),
});
const listSchema = z.object({
  tokenFingerprint: keyHashArgument.optional(),
  tokenId: z.string().default(''),
  tokenUnlimitedSince: z.number().optional(),
});

const recordSchema = z.object({
  certificates: choices(
    z
      .instanceof(Uint8Array)
      .transform((der) => tryParseCertificate(Buffer.from(der)))
      .pipe(z.instanceof(X509Certificate, { error: 'expected a certificate in DER' })),
    maxCertificatesPerCall,
  ).refine((list) => list.length > 0, 'is empty'),
});

export interface OperatorServiceOptions {
  readonly revocations: Revocations;
  /** Both are undefined if tls.mode is insecure. */
  readonly tls: Tls | undefined;
  readonly directory: OperatorDirectory | undefined;
  /** This provisioner's name in its cluster, if it has one. */
  readonly member: string | undefined;
  /** Undefined if nodes need no token. */
  readonly tokenRevocations: TokenRevocations | undefined;
  readonly log: Logger;
}

export function operatorService(options: OperatorServiceOptions): ServedService {
  const { revocations, tls, directory, member, tokenRevocations, log } = options;
  const implementation: OperatorServiceServer = {
    revokeOperator: unary(log, async (request: unknown, context) => {
      const { keyHashes, name } = parseRequest(revokeSchema, request);
      if (tls === undefined) throw tlsOff('revoke');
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
      const {
        tokenFingerprint: fingerprint,
        tokenId: id,
        tokenUnlimitedSince: unlimitedSince,
      } = parseRequest(listSchema, request);
      const revoked = [...revocations.all].map(([keyHash, { at, ...who }]) => ({
        keyHash,
        ...who,
        time: new Date(at),
      }));
      if (fingerprint === undefined) return { revoked };
      return {
        revoked,
        tokenRevoked: tokenRevocations?.find({ fingerprint, id, unlimitedSince }) !== undefined,
      };
    }),
    listOperators: unary(log, () => listOperators(directory)),
    recordOperators: unary(log, (request: unknown, context) =>
      recordOperators(directory, request, storableText(callerOf(context), 255)),
    ),
  };
  return served(OperatorServiceService, implementation);
}

async function listOperators(directory: OperatorDirectory | undefined): Promise<ListOperatorsResponse> {
  if (directory === undefined) return { certificates: [], gaps: [] };
  await directory.readFiles();
  const failure = await directory.syncBriefly();
  const { used, limit } = directory.size;
  const gaps: string[] = [];
  if (failure !== undefined) gaps.push(`the store: ${failure}`);
  if (used >= limit)
    gaps.push(`the list: it is full, and keeps only the ${limit} certificates that expire last`);
  const certificates = directory.list().map(({ name, role, keyHash, state, ...times }) => ({
    name,
    role,
    keyHash,
    state,
    validFrom: new Date(times.validFrom),
    expiresAt: new Date(times.expiresAt),
    lastUsedAt: optionalTimestamp(times.lastUsedAt),
  }));
  return { certificates, gaps };
}

async function recordOperators(
  directory: OperatorDirectory | undefined,
  request: unknown,
  by: string,
): Promise<RecordOperatorsResponse> {
  const { certificates } = parseRequest(recordSchema, request);
  if (directory === undefined) throw tlsOff('record');
  const ignored: number[] = [];
  for (const [index, certificate] of certificates.entries())
    if (!directory.addIssued(certificate, by)) ignored.push(index);
  const failure = await directory.syncBriefly();
  if (failure === undefined) return { ignored };
  const message = `cannot store the certificates yet, so a restart can lose them: ${failure}`;
  throw new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE' });
}

function tlsOff(verb: string): RpcError {
  const message = `cannot ${verb} a certificate: tls.mode is insecure, so callers need none`;
  return new RpcError(status.FAILED_PRECONDITION, message, { reason: 'TLS_OFF' });
}
