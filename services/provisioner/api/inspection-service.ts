// Implements slipway.provisioner.v1.InspectionService.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import { messageOf } from '../../../shared/errors.ts';
import {
  DeliveredCredential,
  type GetDeliveryRequest,
  type InspectionServiceServer,
  InspectionServiceService,
  type ListNodeProblemsRequest,
  type ListNodeProblemsResponse,
  type ListProfileInputsRequest,
  type Delivery as WireDelivery,
} from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { unary } from '../../../shared/grpc/server/handler.ts';
import type { ServedService } from '../../../shared/grpc/server/server.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import { tlsRequestsOf } from '../model/certificate-request.ts';
import type { Delivery } from '../model/delivery.ts';
import { matchRecord } from '../model/delivery-match.ts';
import { installedRun } from '../model/node-record.ts';
import type { HealthCache } from '../monitoring/selection/health-cache.ts';
import type { NodeRecords } from '../state/records/node-records.ts';
import { includesServerToken, pathsOf } from '../updates/deliveries/digests.ts';
import { unpackInput } from '../updates/deliveries/stored-input.ts';
import { identityArgument, pageSizeArgument, parseRequest } from './arguments.ts';
import { listProfileInputs, type ProfileInputSources } from './profile-inputs.ts';
import { served } from './rpcs.ts';

export interface InspectionServiceOptions extends ProfileInputSources {
  readonly records: Pick<NodeRecords, 'list'>;
  readonly health: Pick<HealthCache, 'current'>;
  readonly log: Logger;
}

const problemsSchema = z.object({ limit: pageSizeArgument });
const deliverySchema = z.object({ identity: identityArgument });

/** Creates the inspection service. ListNodeProblems covers the nodes that this process owns. */
export function inspectionService(options: InspectionServiceOptions): ServedService {
  const { health, log } = options;
  const implementation: InspectionServiceServer = {
    listNodeProblems: unary(log, async (request: ListNodeProblemsRequest) => {
      const { limit } = parseRequest(problemsSchema, request);
      const { problems } = await health.current();
      const groups = problems.map(({ reason, identities }) => ({
        reason,
        count: identities.length,
        identities: identities.slice(0, limit),
      }));
      return mergeProblems([{ groups, unavailable: [] }], request);
    }),
    getDelivery: unary(log, async (request: GetDeliveryRequest) => {
      const { identity } = parseRequest(deliverySchema, request);
      const delivery = await readDelivery(options, identity).catch((cause: unknown) => {
        const message = `cannot read the delivery of ${identity}: ${messageOf(cause)}`;
        throw new RpcError(status.UNAVAILABLE, message, { reason: 'STORE_UNAVAILABLE', cause });
      });
      return { delivery };
    }),
    listProfileInputs: unary(log, (request: ListProfileInputsRequest) => listProfileInputs(options, request)),
  };
  return served(InspectionServiceService, implementation);
}

/** Joins the groups that have the same reason. @throws RpcError INVALID_ARGUMENT */
export function mergeProblems(
  lists: readonly ListNodeProblemsResponse[],
  request: ListNodeProblemsRequest,
): ListNodeProblemsResponse {
  const { limit } = parseRequest(problemsSchema, request);
  const all = lists.flatMap((list) => list.groups);
  const groups = [...new Set(all.map(({ reason }) => reason))].sort().map((reason) => {
    const parts = all.filter((group) => group.reason === reason);
    const identities = parts.flatMap((part) => part.identities).sort();
    const count = parts.reduce((sum, part) => sum + part.count, 0);
    return { reason, count, identities: identities.slice(0, limit) };
  });
  return { groups, unavailable: lists.flatMap((list) => list.unavailable) };
}

async function readDelivery(
  { records, deliveries }: InspectionServiceOptions,
  identity: Identity,
): Promise<WireDelivery | undefined> {
  const [record] = await records.list({ identities: [identity] }, '', 1);
  const runId = record && installedRun(record);
  const delivery = runId && matchRecord(await deliveries.list(identity), record)?.installed;
  if (!record || !delivery) return undefined;
  const input = delivery.input === undefined ? undefined : unpackInput(delivery.input, record);
  return {
    runId,
    paths: pathsOf(delivery.digests),
    credentials: credentialsOf(delivery, identity),
    factsJson: input?.inventory.factsJson ?? '',
  };
}

function credentialsOf({ credentials, digests }: Delivery, identity: Identity): DeliveredCredential[] {
  const { issueCertificate, helperSigns, ssldir } = credentials;
  const ssh = issueCertificate?.ssh;
  const issued = (kind: string, { directory, lifetimeMs, names = [identity] }: Terms) => ({
    kind,
    directory,
    names: [...names],
    lifetime: toDuration(lifetimeMs),
  });
  return [
    ...tlsRequestsOf(issueCertificate).map((tls) => ({
      ...issued('TLS_CERTIFICATE', tls),
      name: tls.paths?.certificate,
    })),
    ...(ssh ? [issued('SSH_HOST_CERTIFICATE', { ...ssh, names: [identity, ...(ssh.names ?? [])] })] : []),
    ...(helperSigns ? [{ kind: 'HELPER_CERTIFICATE', directory: ssldir }] : []),
    ...(includesServerToken(digests) ? [{ kind: 'SERVER_TOKEN' }] : []),
  ].map((each) => DeliveredCredential.create(each));
}

interface Terms {
  readonly directory: string;
  readonly lifetimeMs: number;
  readonly names?: readonly string[] | undefined;
}
