// ListHosts handler: pages through hosts in identity order. The page token contains the last identity
// returned, so it stays valid when hosts are added or released.

import * as z from 'zod';
import { HostState as WireState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  type ListHostsRequest,
  type ListHostsResponse,
  Host as WireHost,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { countFitting, decodePageToken, encodePageToken } from '../../../shared/grpc/pages.ts';
import type { HostState } from '../cycle/queue/admission.ts';
import type { HostQueries } from '../monitoring/status/host-queries.ts';
import { choices, identityPrefixArgument, pageSizeArgument, parseRequest } from './arguments.ts';
import { toHost } from './convert-host.ts';

const requestSchema = z.object({
  pageSize: pageSizeArgument,
  pageToken: z.string().transform((token, context) => {
    const after = decodePageToken(token);
    if (after !== undefined) return after;
    context.addIssue({ code: 'custom', message: 'is not a token returned by ListHosts' });
    return z.NEVER;
  }),
  states: choices(
    z.number().transform((number, context) => {
      const state = stateByNumber.get(number);
      if (state !== undefined) return state;
      context.addIssue({ code: 'custom', message: `${number} is not a valid state` });
      return z.NEVER;
    }),
  ),
  identityPrefix: identityPrefixArgument,
});

const stateByNumber: ReadonlyMap<number, HostState | 'RELEASED'> = new Map(
  (['QUEUED', 'RUNNING', 'HELD', 'BACKING_OFF', 'RELEASED'] as const).map((state) => [
    WireState[state],
    state,
  ]),
);

/** @throws RpcError INVALID_ARGUMENT */
export function listHosts(accounts: HostQueries, request: ListHostsRequest): ListHostsResponse {
  const {
    pageSize: size,
    pageToken: after,
    states,
    identityPrefix: prefix,
  } = parseRequest(requestSchema, request);
  const { hosts, more } = accounts.page({
    after,
    prefix,
    size,
    // RELEASED matches nothing, because released hosts are not listed.
    states: states.length === 0 ? undefined : new Set(states.filter((state) => state !== 'RELEASED')),
  });
  const found = hosts.map(toHost);
  const shown = found.slice(
    0,
    countFitting(found, (host) => WireHost.encode(host).finish().length),
  );
  const isLast = !more && shown.length === found.length;
  return { hosts: shown, nextPageToken: isLast ? '' : encodePageToken(shown.at(-1)?.identity ?? '') };
}
