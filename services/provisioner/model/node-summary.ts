// Defines the part of a node's record that events carry.

import type { IssuedCertificate } from './issued-certificate.ts';

/** events.proto documents the properties. */
export interface NodeSummary {
  readonly state: string;
  readonly reason: string;
  readonly profile: string;
  readonly revision: string;
  readonly address: string;
  readonly version: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly certificates: readonly IssuedCertificate[];
}
