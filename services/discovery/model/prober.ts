// The interface for probing: calling Identify on the agent at an address.

import type { BootId, Identity } from '../../../shared/model/identity.ts';
import type { KeyFingerprint } from '../../../shared/trust/node-key.ts';
import type { Boot } from './boot.ts';

/** A probe response. The certificate hash is from the TLS handshake, and is empty without TLS. */
export interface Answer extends Boot {
  readonly kind: 'ANSWERED';
  readonly identity: Identity;
  /** True if the agent is in provisioning mode. */
  readonly provisioning: boolean;
  readonly version: string;
  /** Verified. */
  readonly nodeKey?: KeyFingerprint | undefined;
}

export type ProbeResult =
  | Answer
  /** The probe timed out, the response was invalid, or the certificate was not the expected one. */
  | { readonly kind: 'SILENT'; readonly why: string };

/** The boot that holds a contested lease. */
export interface Incumbent {
  /** True if the incumbent is configured and the claimant has its node key, which suggests a reboot. */
  readonly hasSuccessor?: boolean;
  readonly identity: Identity;
  readonly bootId: BootId;
}

export interface Prober {
  /**
   * Calls Identify once, within the probe timeout.
   *
   * @param address IP address and port, IPv6 in brackets
   * @param certificateSha256 hex hash of the certificate to pin; empty for plaintext; undefined if the agent is
   * unknown
   * @param incumbent names the node if it is known. A node that calls home cannot be found by its address.
   * @throws only the signal's reason, if it is aborted
   */
  identify(
    address: string,
    certificateSha256: string | undefined,
    signal: AbortSignal,
    incumbent?: Incumbent,
  ): Promise<ProbeResult>;
}
