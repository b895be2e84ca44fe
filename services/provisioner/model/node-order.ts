// Defines the orders in which node records can be listed.

import { latestAddressOf, type NodeRecord } from './node-record.ts';

/** The record's properties that a list can be sorted by, and the type of each. */
export const sortKeys = {
  identity: 'string',
  state: 'string',
  stateSince: 'number',
  reason: 'string',
  profile: 'string',
  credentialExpiresAt: 'number',
  version: 'string',
  address: 'string',
} as const;

export type SortKey = keyof typeof sortKeys;

/**
 * Text is compared by its UTF-8 bytes. In both directions, records without a value come last, and those with equal
 * values are in ascending order of identity.
 */
export interface RecordOrder {
  readonly key: SortKey;
  readonly descending: boolean;
}

/** A position in a sorted list. The value is null if the record has none, or if it is empty. */
export interface SortCursor {
  readonly value: string | number | null;
  readonly identity: string;
}

export function cursorOf(record: NodeRecord, key: SortKey): SortCursor {
  const value = key === 'address' ? latestAddressOf(record) : (record[key] ?? '');
  return { value: value === '' ? null : value, identity: record.identity };
}
