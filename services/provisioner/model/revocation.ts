// The kinds of revocation that a site stores.

/** Operators are revoked by the hash of their key, and provisioning tokens by their fingerprint. */
export type RevocationKind = 'operators' | 'tokens';
