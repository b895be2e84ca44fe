// Implements slipway.discovery.v1.RefusalService, which both services serve, and converts its messages.

import {
  type ListRefusalsRequest,
  type ListRefusalsResponse,
  RefusalServiceService,
} from '../gen/slipway/discovery/v1/refusals.ts';
import type { Refusal as WireRefusal } from '../gen/slipway/provisioner/v1/host.ts';
import { invalidField } from '../grpc/errors.ts';
import { pageSizeOf, pageSizeProblem } from '../grpc/pages.ts';
import type { Access, AccessTable } from '../grpc/server/access.ts';
import { unary } from '../grpc/server/handler.ts';
import type { ServedService } from '../grpc/server/server.ts';
import { toTimestamp } from '../grpc/time.ts';
import { parseIdentity } from '../model/identity.ts';
import type { Logger } from '../telemetry/logger.ts';
import { refusalAdvice } from './advice.ts';
import type { Refusal, RefusalList, RefusalQuery } from './recent-refusals.ts';

export interface RefusalReader {
  list(query: RefusalQuery): RefusalList | Promise<RefusalList>;
}

export const refusalReaders: Access = ['viewer', 'operator', 'provisioner'];

export const refusalAccess: AccessTable = { ListRefusals: refusalReaders };

export function refusalService(reader: RefusalReader, log: Logger): ServedService {
  const listRefusals = unary(log, async (request: ListRefusalsRequest) =>
    toWireRefusals(await reader.list(queryOf(request))),
  );
  return { definition: RefusalServiceService, implementation: { listRefusals }, access: refusalAccess };
}

function queryOf(request: ListRefusalsRequest): RefusalQuery {
  const limit = pageSizeOf(request.limit);
  if (limit === undefined) throw invalidField('limit', pageSizeProblem);
  const identity = request.identity === '' ? '' : parseIdentity(request.identity);
  if (identity === undefined) throw invalidField('identity', 'is not a valid identity');
  return { identity, limit, pending: request.pending };
}

export function toWireRefusal(refusal: Refusal): WireRefusal {
  const { reason, count, firstAt, lastAt } = refusal;
  const advice = refusalAdvice(reason, refusal);
  return {
    ...refusal,
    advice,
    count: BigInt(count),
    firstAt: toTimestamp(firstAt),
    lastAt: toTimestamp(lastAt),
  };
}

export function toWireRefusals({ refusals, reasons, unavailable }: RefusalList): ListRefusalsResponse {
  return {
    refusals: refusals.map(toWireRefusal),
    summary: {
      reasons: reasons.map((each) => ({
        ...each,
        count: BigInt(each.count),
        lastAt: toTimestamp(each.lastAt),
      })),
      unavailable: [...unavailable],
    },
  };
}

/** @param refusedBy replaces the name under which the responding service lists itself */
export function fromWireRefusals(
  { refusals, summary }: ListRefusalsResponse,
  refusedBy: string,
): RefusalList {
  const ms = (date: Date | undefined) => date?.getTime() ?? 0;
  return {
    refusals: refusals.map((each) => ({
      ...each,
      count: Number(each.count),
      firstAt: ms(each.firstAt),
      lastAt: ms(each.lastAt),
      refusedBy,
    })),
    reasons: (summary?.reasons ?? []).map((each) => ({
      ...each,
      count: Number(each.count),
      lastAt: ms(each.lastAt),
    })),
    unavailable: summary?.unavailable ?? [],
  };
}
