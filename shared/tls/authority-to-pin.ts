// Selects the CA that a new provisioning token pins.

import type { X509Certificate } from 'node:crypto';
import { hasKeyOf, latestFirst, servicePath } from './certificate-chain.ts';

/**
 * Returns the only trusted CA or, while a CA is being replaced, the one that issued the service's certificate.
 *
 * @param chain the service's certificate and its issuers. It may be empty.
 * @param now Unix milliseconds
 * @returns undefined if the choice is ambiguous
 */
export function authorityToPin(
  trusted: readonly X509Certificate[],
  chain: readonly X509Certificate[],
  now: number,
): X509Certificate | undefined {
  if (trusted.length === 1) return trusted[0];
  const root = servicePath(chain, trusted, now).slice(1).at(-1);
  if (root !== undefined) return root;
  // A renewed CA has several certificates with one key.
  const distinct = latestFirst(trusted);
  const [newest] = distinct;
  const isOneCa = newest?.ca && distinct.filter((each) => hasKeyOf(each, [newest])).length === trusted.length;
  return isOneCa ? newest : undefined;
}
