// Creates and parses KSUIDs, which serve as token IDs. A KSUID starts with its creation time in seconds.

import { randomBytes } from 'node:crypto';
import KSUID from 'ksuid';

const epoch = 1_400_000_000;

/** The base62 alphabet is in ASCII order, so string comparison matches numeric comparison. */
const maxKsuid = 'aWgEPTl1tmebfsQzFP4bxwgy80V';

/**
 * @param seconds whole Unix seconds
 * @returns 27 letters and digits
 */
export function newKsuid(seconds: number, payload: Buffer = randomBytes(16)): string {
  return KSUID.fromParts(seconds * 1000, payload).string;
}

/** Returns the creation time in Unix seconds, or undefined if the text is not a KSUID. */
export function ksuidTime(text: string): number | undefined {
  // The library accepts any 27 characters, and throws if they decode to more than 20 bytes.
  if (!/^[0-9A-Za-z]{27}$/.test(text) || text > maxKsuid) return undefined;
  return KSUID.parse(text).timestamp + epoch;
}
