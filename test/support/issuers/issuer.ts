// The interface of the real JWT issuers that tests run on loopback.

export interface JwtIssuer {
  /** The `iss` claim. The discovery document is at `/.well-known/openid-configuration` below it. */
  readonly issuer: string;
  /** Like the discovery document, it needs no authentication. */
  readonly jwksUrl: string;
  /** The CA of the issuer's HTTPS certificate. */
  readonly caFile: string;
  mint(machineName: string, audience: string): Promise<string>;
  /** Switches to a signing key that no earlier key set had. Earlier tokens stay valid. */
  rotate(): Promise<void>;
  /** Stops the issuer and deletes its files, including `caFile`. It is idempotent. */
  stop(): Promise<void>;
}
