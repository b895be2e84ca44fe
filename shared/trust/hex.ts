// Strict hex decoding. The Node.js decoder silently stops at the first invalid digit.

import { TrustError } from './trust-error.ts';

/**
 * @param length the required number of bytes
 * @param description names the value in the error message
 * @throws TrustError MALFORMED
 */
export function decodeHex(text: string, length: number, description: string): Buffer {
  if (text.length !== 2 * length || !/^[0-9a-fA-F]*$/.test(text)) {
    throw new TrustError('MALFORMED', `${description} must be ${2 * length} hex digits`);
  }
  return Buffer.from(text, 'hex');
}
