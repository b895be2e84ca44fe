// Identifies a boot by its ID and certificate. The ID alone is not enough, because any client can read it from the
// agent and put it in a forged report.

import type { BootId } from '../../../shared/model/identity.ts';

export interface Boot {
  readonly bootId: BootId;
  /** Hex SHA-256 of the boot's DER certificate. Empty if it has none. */
  readonly certificateSha256: string;
}

/** Returns true if both the boot ID and the certificate match. */
export function isSameBoot(left: Boot, right: Boot): boolean {
  return left.bootId === right.bootId && left.certificateSha256 === right.certificateSha256;
}

/** Returns a map key for a boot. */
export function keyOfBoot({ bootId, certificateSha256 }: Boot): string {
  return `${bootId} ${certificateSha256}`;
}
