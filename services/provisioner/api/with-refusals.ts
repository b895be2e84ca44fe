// Adds recent refusals to the responses of GetStatus and GetHost.

import { status } from '@grpc/grpc-js';
import type {
  GetHostResponse,
  GetStatusResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { parseIdentity } from '../../../shared/model/identity.ts';
import { refusalAdvice } from '../../../shared/refusals/advice.ts';
import type { Refusal } from '../../../shared/refusals/recent-refusals.ts';
import { type RefusalReader, toWireRefusals } from '../../../shared/refusals/refusal-service.ts';

const maxRefusalsPerHost = 3;

/** Sets `refusals` only if there is something to report. */
export async function statusWithRefusals(
  reader: RefusalReader | undefined,
  getStatus: () => GetStatusResponse | Promise<GetStatusResponse>,
): Promise<GetStatusResponse> {
  const [response, list] = await Promise.all([getStatus(), reader?.list({ identity: '', limit: 1 })]);
  if (list === undefined || list.reasons.length + list.unavailable.length === 0) return response;
  return { ...response, refusals: toWireRefusals(list).summary };
}

/** @throws RpcError from `getHost`. If the host is unknown but was refused, NOT_FOUND names the refusal. */
export async function hostWithRefusals(
  reader: RefusalReader | undefined,
  requested: string,
  getHost: () => GetHostResponse | Promise<GetHostResponse>,
): Promise<GetHostResponse> {
  const identity = parseIdentity(requested);
  if (reader === undefined || identity === undefined) return getHost();
  const list = await reader.list({ identity, limit: maxRefusalsPerHost });
  const [latest] = list.refusals;
  try {
    const response = await getHost();
    if (latest === undefined) return response;
    return { ...response, refusals: { refusals: toWireRefusals(list).refusals } };
  } catch (error) {
    if (!(error instanceof RpcError) || error.code !== status.NOT_FOUND) throw error;
    const anonymous =
      'if it was refused before it gave its name, "slipway nodes --refused" lists its address';
    if (latest === undefined && list.reasons.length === 0) throw error;
    const message = latest === undefined ? `${error.message}; ${anonymous}` : describe(latest);
    throw new RpcError(status.NOT_FOUND, message, { reason: 'HOST_NOT_FOUND', cause: error });
  }
}

function describe(refusal: Refusal): string {
  const { identity, source, refusedBy, reason, message, lastAt, nodeKey } = refusal;
  const advice = refusalAdvice(reason, refusal);
  return (
    `host ${identity} was not found, because ${refusedBy} refused it at ${new Date(lastAt).toISOString()} ` +
    `(from ${source}${nodeKey === undefined ? '' : `, node key ${nodeKey}`}): ${reason}: ${message}${advice === '' ? '' : `. What to do: ${advice}`}`
  );
}
