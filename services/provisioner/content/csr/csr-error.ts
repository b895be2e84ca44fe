// The error for a rejected certificate signing request.

/** Stable code for the rule that the request violates. */
export type CsrFault =
  | 'TOO_LARGE'
  /** The text is not exactly one PEM certificate request block. */
  | 'PEM'
  /** The block's content is not a DER certificate request. */
  | 'MALFORMED'
  /** Data follows the PEM block, or follows the request inside the block. */
  | 'TRAILING_DATA'
  /** The key type or size is not allowed. */
  | 'KEY'
  /** The signature algorithm is weak, unknown or does not match the key. */
  | 'SIGNATURE_ALGORITHM'
  | 'SIGNATURE'
  /** The subject has no common name, or several. */
  | 'COMMON_NAME_COUNT'
  /** The common name is not the node's identity. */
  | 'COMMON_NAME'
  /** Extensions are requested more than once, or outside the PKCS#9 attribute. */
  | 'EXTENSION_ATTRIBUTE'
  | 'DUPLICATE_EXTENSION'
  /** An extension requests privileges that nodes must not have, such as those of a CA. */
  | 'EXTENSION'
  /** A subject alternative name is not of type DNS. */
  | 'NAME_TYPE'
  /** A subject alternative name is not a valid host name. */
  | 'NAME'
  /** A name matches the deny list, or is not among the allowed names. */
  | 'DENIED';

/** A rejected request. Names in the message are escaped and truncated. */
export class CsrError extends Error {
  override readonly name = 'CsrError';
  readonly fault: CsrFault;

  constructor(fault: CsrFault, message: string, options?: ErrorOptions) {
    super(message, options);
    this.fault = fault;
  }

  /** The failure reason to report for the run. */
  get reason(): 'CSR_INVALID' | 'CSR_DENIED' {
    return this.fault === 'DENIED' ? 'CSR_DENIED' : 'CSR_INVALID';
  }
}
