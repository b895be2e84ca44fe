// Defines the stored description of a configuration that was sent. Plans, updates and renewals read it.

import type { Identity, RunId } from '../../../shared/model/identity.js';
import type { CertificateRequest } from './certificate-request.js';
import type { HelperInput, HelperReply, ServerClaims } from './helper.js';

/** The keyed store keeps it whole, so property names are a stored format. It contains no file content and no secret. */
export interface Delivery {
  readonly runId: RunId;
  /** True if the run replaced only credentials. The other properties are then copied from the delivery before it. */
  readonly renewal?: true | undefined;
  /** True if the site has since refused the node. Only a reply that accepts it again permits a renewal. */
  readonly refused?: true | undefined;
  /** Empty if the helper replied. */
  readonly profile: string;
  readonly revision: string;
  /** When the first credential expires, in Unix milliseconds. */
  readonly credentialExpiresAt?: number | undefined;
  readonly credentials: CredentialTerms;
  /** The helper's input, encoded. Undefined if it was too large. */
  readonly input?: string | undefined;
  /** Identifies the key of `digests`. */
  readonly digestKey: string;
  /** The keyed digest of each part of the configuration, by path. Credentials are left out, but their terms are not. */
  readonly digests: Readonly<Record<string, string>>;
}

/** The names, claims and paths that a renewal reuses. */
export interface CredentialTerms {
  /** `collectives` is always set, because it can come from the settings. */
  readonly serverClaims?: ServerClaims | undefined;
  readonly issueCertificate?: CertificateRequest | undefined;
  /** True if the reply had `certificate`, which only the helper can renew. */
  readonly helperSigns: boolean;
  readonly ssldir: string;
}

/** The deliveries of the nodes that this process owns. */
export interface Deliveries {
  /** False if the site has no use for deliveries, so that a run need not store one. */
  readonly isEnabled: boolean;
  /** Describes a reply that is neither a refusal nor a deferral. @throws if the digest key cannot be read */
  describe(runId: RunId, input: HelperInput, reply: HelperReply): Promise<Delivery>;
  /** Returns true if a node that has `installed` would not change by receiving `next`. */
  isSame(installed: Delivery, next: Delivery): boolean;
  /**
   * Stores a delivery durably, or replaces that of the same run. Keeps the delivery of `installed` and the two newest.
   *
   * @throws the store's error
   */
  store(identity: Identity, delivery: Delivery, installed: RunId | undefined): Promise<void>;
  /** @throws the store's error */
  find(identity: Identity, runId: RunId): Promise<Delivery | undefined>;
}
