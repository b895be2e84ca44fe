// Defines the inventory that GetInventory returns.

import { hash } from 'node:crypto';
import type { FileRules } from '../../model/file-rules.ts';
import type { Installation } from '../../model/installation.ts';

/** The part of the inventory that the platform provides. */
export interface Facts {
  readonly agents: readonly string[];
  readonly classes: readonly string[];
  readonly collectives: readonly string[];
  readonly mainCollective: string;
  readonly dataPlugins: readonly string[];
  readonly machinesJson: string;
  /** A JSON object, as text so that large integers and key order survive. */
  readonly factsJson: string;
}

export interface Inventory extends Facts {
  readonly version: string;
  readonly upgradable: boolean;
  readonly fileRules?: FileRules | undefined;
  /** Set by a configured node. */
  readonly installation?: Installation | undefined;
  readonly renewalDue?: boolean | undefined;
  readonly factsDigest?: string | undefined;
}

/** The features that depend only on the agent's version. */
export const fixedFeatures = {
  ed25519: true,
  pki: true,
  files: true,
  directories: true,
  certificates: true,
  originals: true,
  namedCertificates: true,
  secrets: true,
  secretValues: true,
  reconnectCheck: true,
  attributeResets: true,
  keepsIdentity: true,
  ecKeys: true,
} as const;

/** Ignores the order of the top-level facts, which depends on how fast each was collected. */
export function digestOfFacts(factsJson: string): string {
  const facts = Object.entries(JSON.parse(factsJson)).sort(([a], [b]) => (a < b ? -1 : 1));
  return hash('sha256', JSON.stringify(facts), 'base64url').slice(0, 16);
}

/** Extends the digest of the facts to the agent's settings and features, so that the provisioner also fetches their changes. */
export function digestWithSettings(
  factsDigest: string,
  rules: FileRules | undefined,
  upgradable: boolean,
  management?: object,
): string {
  const settings = [rules, upgradable, management, fixedFeatures];
  return hash('sha256', JSON.stringify([factsDigest, ...settings]), 'base64url').slice(0, 16);
}
