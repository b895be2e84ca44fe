// Parses the order of ListNodeRecords, and encodes and decodes the page tokens of a sorted list.

import * as z from 'zod';
import { type ListNodeRecordsRequest, NodeOrder } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { invalidField } from '../../../shared/grpc/errors.ts';
import { decodePageToken, encodePageToken } from '../../../shared/grpc/pages.ts';
import { cursorOf, type RecordOrder, type SortCursor, type SortKey, sortKeys } from '../model/node-order.ts';
import type { NodeRecord } from '../model/node-record.ts';
import { identityArgument } from './arguments.ts';

const keys: Readonly<Record<number, SortKey>> = {
  [NodeOrder.UNSPECIFIED]: 'identity',
  [NodeOrder.STATE]: 'state',
  [NodeOrder.STATE_SINCE]: 'stateSince',
  [NodeOrder.REASON]: 'reason',
  [NodeOrder.PROFILE]: 'profile',
  [NodeOrder.EXPIRY]: 'credentialExpiresAt',
  [NodeOrder.VERSION]: 'version',
  [NodeOrder.ADDRESS]: 'address',
};

/** PostgreSQL rejects NUL, and no record has it. */
const valueSchemas = { number: z.number(), string: z.string().regex(/^[^\0]+$/) };

/** @throws RpcError INVALID_ARGUMENT */
export function parseOrder(request: ListNodeRecordsRequest): RecordOrder {
  const key = keys[request.order ?? NodeOrder.UNSPECIFIED];
  if (key === undefined) throw invalidField('order', 'is not a known order');
  return { key, descending: request.descending ?? false };
}

/** Returns true for ascending identities. Every release can continue such a list. */
export function isDefaultOrder({ key, descending }: RecordOrder): boolean {
  return key === 'identity' && !descending;
}

/** Returns the token for the page after the record. */
export function pageTokenAfter(record: NodeRecord, order: RecordOrder): string {
  const { value, identity } = cursorOf(record, order.key);
  return encodePageToken(
    isDefaultOrder(order) ? identity : JSON.stringify([order.key, order.descending, value, identity]),
  );
}

/**
 * Returns the position after which the page starts, or undefined for the first page.
 *
 * @throws RpcError INVALID_ARGUMENT
 */
export function parsePageToken(token: string, order: RecordOrder): SortCursor | undefined {
  const text = decodePageToken(token);
  if (text === '') return undefined;
  const schema = z.tuple([
    z.literal(order.key),
    z.literal(order.descending),
    valueSchemas[sortKeys[order.key]].nullable(),
    identityArgument,
  ]);
  try {
    const [, , value, identity] = schema.parse(
      isDefaultOrder(order) ? ['identity', false, text, text] : JSON.parse(text ?? ''),
    );
    if (!isDefaultOrder(order) || identity === text) return { value, identity };
  } catch {
    // Reported below.
  }
  const description = 'is not a token returned by ListNodeRecords for this order';
  throw invalidField('page_token', description);
}
