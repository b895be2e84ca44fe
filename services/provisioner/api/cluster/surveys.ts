// Carries queries for nodes between the members of a cluster.

import { status } from '@grpc/grpc-js';
import * as z from 'zod';
import type { Clock } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { describeCallFailure } from '../../../../shared/grpc/client/describe-failure.ts';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import type { Membership } from '../../cluster/membership.ts';
import { sortKeys } from '../../model/node-order.ts';
import type { NodeSelection } from '../../model/node-selection.ts';
import type { SurveyPeers } from '../../monitoring/selection/coverage.ts';
import type { Query, Survey } from '../../monitoring/selection/own-nodes.ts';
import type { Peers } from './peers.ts';
import { livePeers } from './routed-call.ts';
import { SlowMembers } from './slow-members.ts';

/** The deadline for a member that has recently timed out. It can still answer once it has recovered. */
const slowMemberTimeoutMs = 200;

const anyValue = z.unknown().optional();

/** The sender has validated the values. This rejects the filters and orders of a later release. */
const querySchema = z.strictObject({
  selection: z.strictObject({
    states: anyValue,
    reasons: anyValue,
    match: anyValue,
    labels: anyValue,
    identities: anyValue,
    expiresBy: anyValue,
    profiles: anyValue,
    findings: anyValue,
    health: anyValue,
    data: anyValue,
    exclude: anyValue,
  } satisfies Record<keyof NodeSelection, unknown>),
  page: z.looseObject({ order: z.looseObject({ key: z.enum(Object.keys(sortKeys)) }) }).optional(),
  flush: z.literal(true).optional(),
  /** Makes a member that cannot match the sets of a glob reject the query, instead of omitting its nodes. */
  hasSets: z.literal(true).optional(),
  conditions: z.array(z.tuple([z.string(), z.string()])).optional(),
});

/** @throws RpcError UNIMPLEMENTED */
export function parseQuery(json: string): Query {
  try {
    return querySchema.parse(JSON.parse(json)) as Query;
  } catch (cause) {
    throw new RpcError(status.UNIMPLEMENTED, 'this release cannot evaluate the query', { cause });
  }
}

export function peerSurveyor(
  membership: Pick<Membership, 'view' | 'self'>,
  peers: Pick<Peers, 'survey'>,
  clock: Clock,
): SurveyPeers {
  const slow = new SlowMembers(clock);
  return (query, timeoutMs) => {
    // Each page of a list asks about conditions, so a hung member must not delay that query.
    const isPerPage = query.conditions !== undefined;
    const request = query.selection.match?.includes('[') ? { ...query, hasSets: true } : query;
    return Promise.all(
      livePeers(membership).map(async (member) => {
        const isSlow = isPerPage && slow.has(member.name);
        try {
          const json = await peers.survey(
            member,
            JSON.stringify(request),
            isSlow ? slowMemberTimeoutMs : timeoutMs,
          );
          slow.noteAnswer(member.name);
          return JSON.parse(json) as Survey;
        } catch (error) {
          if (isPerPage && !isSlow) slow.noteFailure(member.name, error);
          const isTooOld = error instanceof RpcError && error.code === status.UNIMPLEMENTED;
          const cause = isTooOld
            ? 'cannot evaluate the query; upgrade it'
            : `does not answer: ${describeCallFailure(messageOf(error))}`;
          return { isTooOld, message: `member ${member.name} ${cause}` };
        }
      }),
    );
  };
}
