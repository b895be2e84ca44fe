// Branded types and parsers for node identities, boot IDs and run IDs.

import { v4, v7 } from 'uuid';

/** A node's name, validated and lower-cased by {@link parseIdentity}. */
export type Identity = string & { readonly __brand: 'Identity' };

/** Identifies one lifetime of an agent. A lower-case UUID. */
export type BootId = string & { readonly __brand: 'BootId' };

/** Identifies one provisioning run for one host. A lower-case UUIDv7. */
export type RunId = string & { readonly __brand: 'RunId' };

// Validate before lower-casing, which turns some non-ASCII characters, such as the Kelvin sign, into ASCII.
const identityPattern = /^[A-Za-z0-9](?:[A-Za-z0-9._-]{0,251}[A-Za-z0-9_-])?$/;
const uuidPattern = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;

/**
 * Validates and lower-cases an identity: 1 to 253 characters of `[a-z0-9._-]`, starting with a letter or digit and
 * not ending in a dot.
 *
 * @returns undefined if the text is invalid
 */
export function parseIdentity(text: string): Identity | undefined {
  return identityPattern.test(text) ? (text.toLowerCase() as Identity) : undefined;
}

/** Returns the boot ID in lower case, or undefined if the text is not a UUID. */
export function parseBootId(text: string): BootId | undefined {
  const lowerCase = text.toLowerCase();
  return uuidPattern.test(lowerCase) ? (lowerCase as BootId) : undefined;
}

/** Returns the run ID in lower case, or undefined if the text is not a UUID. */
export function parseRunId(text: string): RunId | undefined {
  const lowerCase = text.toLowerCase();
  return uuidPattern.test(lowerCase) ? (lowerCase as RunId) : undefined;
}

/** Generates a random boot ID. */
export function newBootId(): BootId {
  return v4() as BootId;
}

/** Generates a run ID. It is a UUIDv7, so run IDs sort by start time. */
export function newRunId(): RunId {
  return v7() as RunId;
}

/** Returns the time in a run ID, in milliseconds since the epoch. */
export function startOfRun(runId: RunId): number {
  return Number.parseInt(runId.replaceAll('-', '').slice(0, 12), 16);
}
