// The limits of the revocations that a site stores. They apply to operators' keys and to tokens separately.

/**
 * The operator keys, and separately the tokens, that are revoked at the provisioner.
 * @limit credentials `RESOURCE_EXHAUSTED`, `REVOCATIONS_LIMIT`. Add further ones to the `revoked_tokens` file.
 */
export const maxRevocations = 10_000;

/** Members that revoke at the same time, or write entries back after a restore, can exceed {@link maxRevocations}. */
export const revocationsCapacity = 2 * maxRevocations;

/** A key's hash or a token's fingerprint. */
export const sha256Pattern = /^[0-9a-f]{64}$/;
