// Compares keys whose types may differ.

import type { KeyObject } from 'node:crypto';

/** Use this instead of `equals`, which leaves an OpenSSL error that fails the next key import if the types differ. */
export function isSameKey(one: KeyObject, other: KeyObject): boolean {
  return one.asymmetricKeyType === other.asymmetricKeyType && one.equals(other);
}
