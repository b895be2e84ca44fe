// Defines the fingerprint that ties a node's update to its plan. Its text is a stored format.

import { hash } from 'node:crypto';
import type { CredentialKind } from '../../../shared/model/installation.ts';
import { type Delivery, kindOfPart } from './delivery.ts';
import type { HelperReply } from './helper.ts';
import { changedPaths, type PathChanges } from './update-changes.ts';

export interface Fingerprint {
  /** `estimate` is like `profile`, but the update also accepts content that new facts or labels have changed. */
  readonly source: 'profile' | 'estimate' | 'helper';
  /** A digest of keyed digests. Empty if there was no reply. */
  readonly digest: string;
  /** The kinds of which the plan replaces no certificate because of its CA. */
  readonly kept: readonly CredentialKind[];
  /** The kinds with at least one removed certificate. */
  readonly removed: readonly CredentialKind[];
  /** A short digest of the node's stored facts and labels. */
  readonly input?: string | undefined;
}

/** For a node whose profile fails. */
export const noContent: Fingerprint = { source: 'profile', digest: '', kept: [], removed: [] };
/** For a node that needs a secret which this member lacks. */
export const withoutSecret: Fingerprint = { ...noContent, digest: 'secret-missing' };
/** For a node whose profile defers it. */
export const frozen: Fingerprint = { ...noContent, digest: 'frozen' };
export const unknownHelperContent: Fingerprint = { ...noContent, source: 'helper' };
export const failedDryRun: Fingerprint = { ...unknownHelperContent, digest: 'failed' };

/** UNCERTAIN means that the content may differ, but not necessarily because of an edit. */
export type Comparison = 'PLANNED' | 'EDITED' | 'UNCERTAIN';

/** A fingerprint's text refers to these by index, so their order must not change. */
const certificates: readonly CredentialKind[] = [
  'TLS_CERTIFICATE',
  'SSH_HOST_CERTIFICATE',
  'HELPER_CERTIFICATE',
];
const pattern = /^(profile|estimate|helper)\.([\w-]{0,16})\.([0-2]{0,3})\.([0-2]{0,3})(?:\.([\w-]{0,8}))?$/;

/**
 * @param changes undefined if they are unknown
 * @param withOtherCa the kinds of which the node has a certificate from another CA than the site's
 */
export function fingerprintOf(
  reply: HelperReply,
  digests: Delivery['digests'],
  changes?: Partial<PathChanges>,
  withOtherCa: readonly CredentialKind[] = [],
): Fingerprint {
  const { profile, refuse, defer, shutdown, upgrade } = reply;
  const content = JSON.stringify([Object.values(digests).sort(), refuse, defer, shutdown, upgrade]);
  const ofProfile = changes === undefined ? 'estimate' : 'profile';
  const replaced = withOtherCa.filter((kind) =>
    changedPaths(changes ?? {})
      .map(kindOfPart)
      .includes(kind),
  );
  return {
    source: profile === undefined ? 'helper' : ofProfile,
    digest: hash('sha256', content, 'base64url').slice(0, 16),
    kept: changes === undefined ? [] : certificates.filter((kind) => !replaced.includes(kind)),
    removed: certificates.filter((kind) => changes?.removed?.map(kindOfPart).includes(kind)),
  };
}

/** Returns true if `actual` has the planned content. A helper's unknown content matches any other from the helper. */
export function isPlanned(planned: Fingerprint, actual: Fingerprint): boolean {
  if ((planned.source === 'helper') !== (actual.source === 'helper')) return false;
  return (
    planned.digest === actual.digest || (planned.source === 'helper' && !(planned.digest && actual.digest))
  );
}

/** Compares a node's plan with a later one. */
export function comparePlans(planned: Fingerprint | undefined, later: Fingerprint | undefined): Comparison {
  if (planned === undefined || later === undefined) return 'UNCERTAIN';
  if (isPlanned(planned, later)) return 'PLANNED';
  const hasFailed = [planned.digest, later.digest].includes(failedDryRun.digest);
  return hasFailed || planned.input !== later.input ? 'UNCERTAIN' : 'EDITED';
}

export function inputDigest(facts: string, labels: Readonly<Record<string, string>>): string {
  return hash('sha256', JSON.stringify([facts, Object.entries(labels).sort()]), 'base64url').slice(0, 8);
}

/** Changes a fingerprint's text, so that a profile's content may follow the node's facts. */
export function asEstimate(text: string): string {
  return text.replace(/^profile\./, 'estimate.');
}

export function formatFingerprint({ source, digest, kept, removed, input }: Fingerprint): string {
  const indexes = (kinds: readonly CredentialKind[]) =>
    kinds.map((kind) => certificates.indexOf(kind)).join('');
  return [source, digest, indexes(kept), indexes(removed), input].join('.');
}

/** Returns undefined if the text is empty or invalid. */
export function parseFingerprint(text = ''): Fingerprint | undefined {
  const [, source, digest = '', kept = '', removed = '', input] = pattern.exec(text) ?? [];
  if (source !== 'profile' && source !== 'estimate' && source !== 'helper') return undefined;
  const kinds = (indexes: string) => certificates.filter((_, index) => indexes.includes(String(index)));
  return { source, digest, kept: kinds(kept), removed: kinds(removed), input };
}
