// Defines the `certificates` settings after validation. Paths are absolute.

export interface VaultSettings {
  /** Set together with `role` and `token_file`, if Vault is the signer. */
  readonly url?: string | undefined;
  readonly mount: string;
  readonly role?: string | undefined;
  readonly token_file?: string | undefined;
  readonly ca_file?: string | undefined;
  readonly namespace?: string | undefined;
  /** Milliseconds. */
  readonly timeout: number;
}

export interface CertificateSettings {
  readonly ca_cert?: string | undefined;
  readonly ca_key?: string | undefined;
  readonly ssh_ca_key?: string | undefined;
  readonly require_server_auth?: boolean;
  readonly vault: VaultSettings;
}
