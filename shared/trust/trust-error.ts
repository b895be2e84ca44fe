// The error for a token, key or certificate that fails validation.

/** A stable code for the check that failed. */
export type TrustFault =
  /** The input cannot be parsed as a token, PEM or DER, or has the wrong length. */
  | 'MALFORMED'
  /** The key's type or size is not accepted. */
  | 'KEY_UNSUITABLE'
  /** The header names an algorithm that the key does not allow. */
  | 'ALGORITHM'
  | 'SIGNATURE'
  | 'PURPOSE'
  | 'EXPIRED'
  | 'NOT_YET_VALID'
  /** The token is listed in `revoked_tokens`, or an admin has revoked it. */
  | 'REVOKED'
  /** A required claim is missing, or a claim has the wrong type or value. */
  | 'CLAIM'
  /** The issuer chain is invalid, or the token must not have one. */
  | 'CHAIN';

/** The message never contains secrets. */
export class TrustError extends Error {
  override readonly name = 'TrustError';
  readonly fault: TrustFault;

  constructor(fault: TrustFault, message: string, options?: ErrorOptions) {
    super(message, options);
    this.fault = fault;
  }
}
