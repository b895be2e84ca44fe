// Defines the revocations as the code that issues a site's credentials uses them.
//
// A successor gets the admin role or a token's validity only from a predecessor that is known not to be revoked. If a
// source of revocations cannot be read, that takes an explicit flag. For example, "certs renew" on a stopped Compose site
// renews the services' certificates, but fails for provisioning.jwt, because the store is on a volume.

import { CommandError } from '../../command-error.ts';

/** A credential was not renewed, because it may be revoked. */
export class UncheckedError extends CommandError {}

export interface Revocations {
  hasKey(keyHash: string): boolean;
  /** True if the token that was looked up is revoked. For a site, that is its provisioning.jwt. */
  readonly hasToken: boolean;
}

export interface RevocationLookup<Found extends Revocations = Revocations> {
  /** Calls the provisioner once, so call it before replacing the files that the connection needs. Never rejects. */
  read(): Promise<Found>;
  /**
   * Call it before renewing an admin's certificate or a token that {@link read} does not list.
   *
   * @param credential names it in the error, such as "the admin ann"
   * @throws UncheckedError if a source could not be read, unless the user has passed the flag
   */
  assertChecked(credential: string): Promise<void>;
  /** Prints a warning about a revoked credential. */
  warn(message: string): void;
}

/** Returns true, after a warning, if a check fails with an {@link UncheckedError}. For a caller that can keep the credential. */
export async function isUnchecked(
  check: Promise<unknown>,
  revocations: RevocationLookup | undefined,
): Promise<boolean> {
  try {
    await check;
    return false;
  } catch (error) {
    if (!(error instanceof UncheckedError)) throw error;
    revocations?.warn(error.message);
    return true;
  }
}
