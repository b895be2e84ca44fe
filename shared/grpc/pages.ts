// Pagination for list RPCs: page size, byte limit and page tokens.

/** The items on one page of a list. @limit all The others follow on further pages. */
export const maxPageSize = 1000;

const defaultPageSize = 100;

// Stays well below the default gRPC message limit of 4 MiB.
/** One page of a list, unless it has a single item. @limit all The other items follow on further pages. */
const maxPageBytes = 1 << 20;

const tokenPrefix = 'after:';

/**
 * Returns the effective page size: 100 if 0 is requested, and at most 1,000.
 *
 * @returns undefined if the request is negative
 */
export function pageSizeOf(requested: number): number | undefined {
  if (requested < 0) return undefined;
  return requested === 0 ? defaultPageSize : Math.min(requested, maxPageSize);
}

/** The error message for a negative page size. */
export const pageSizeProblem = `expected a number from 0 to ${maxPageSize}`;

/** Returns the token for the page that starts after the named item. */
export function encodePageToken(name: string): string {
  return Buffer.from(`${tokenPrefix}${name}`).toString('base64url');
}

/** Returns the name after which the page starts: empty for the first page, undefined for an invalid token. */
export function decodePageToken(token: string): string | undefined {
  if (token === '') return '';
  const text = Buffer.from(token, 'base64url').toString();
  return text.startsWith(tokenPrefix) ? text.slice(tokenPrefix.length) : undefined;
}

/**
 * Returns how many leading items fit in one message. The first item always counts.
 *
 * @param bytesOf returns an item's encoded size
 */
export function countFitting<T>(items: readonly T[], bytesOf: (item: T) => number): number {
  let bytes = 0;
  for (const [index, item] of items.entries()) {
    bytes += bytesOf(item);
    if (bytes > maxPageBytes && index > 0) return index;
  }
  return items.length;
}
