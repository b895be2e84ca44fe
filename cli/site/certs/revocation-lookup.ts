// Defines the revocations as the code that issues a site's credentials uses them.

export interface Revocations {
  hasKey(keyHash: string): boolean;
  /** True if the token that was looked up is revoked. For a site, that is its provisioning.jwt. */
  readonly hasToken: boolean;
}

export interface RevocationLookup<Found extends Revocations = Revocations> {
  /** Calls the provisioner once, so call it before replacing the files that the connection needs. Never rejects. */
  read(): Promise<Found>;
  /** Prints a warning about a revoked credential. */
  warn(message: string): void;
}
