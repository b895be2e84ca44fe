// Defines a webhook's settings and its stored cursor.

import type { Secret } from '../../../shared/trust/secret.ts';

/** The characters of a webhook's `name`. @limit webhooks A configuration error. */
const maxNameLength = 63;

export const webhookNamePattern = new RegExp(`^[A-Za-z0-9][A-Za-z0-9._-]{0,${maxNameLength - 1}}$`);

export type HeaderSource =
  | { readonly value: Secret }
  /** A space separates the prefix from the file's content. */
  | { readonly file: string; readonly prefix: string | undefined };

export interface WebhookSettings {
  /** Also the key that selects its owner in a cluster. */
  readonly name: string;
  readonly url: Secret;
  readonly format: 'cloudevents' | 'slack';
  /** Without it, requests are not signed. Only the format `slack` allows that. */
  readonly secret_file?: string | undefined;
  readonly headers: Readonly<Record<string, HeaderSource>>;
  /** Empty matches all. A Slack webhook without types and outcomes has a default filter. */
  readonly types: readonly string[];
  /** Empty matches all. */
  readonly outcomes: readonly string[];
  readonly batch: number;
  /** The minimum time between two Slack messages, in milliseconds. */
  readonly interval: number;
  /** Milliseconds. */
  readonly timeout: number;
}

/** Times are Unix milliseconds, or 0 if there is none. */
export interface WebhookCursor {
  readonly logId: string;
  /** Every event up to this one was delivered, skipped or excluded by the filter. */
  readonly sequence: number;
  /** The last sequence number of the request in progress, or 0. A retry must not extend beyond it. */
  readonly pendingThrough: number;
  /** The time of that request's first event. It is kept while the next request of a backlog is being read. */
  readonly pendingSince: number;
  /** The number of failed attempts of that request. */
  readonly failures: number;
  readonly nextAttemptAt: number;
  /** Safe to print. It is kept after a success. */
  readonly lastError: string;
  readonly lastErrorAt: number;
  readonly lastDeliveredAt: number;
}

/** The fields of a cursor that has no request in progress. */
export const nothingPending = { pendingThrough: 0, pendingSince: 0, failures: 0, nextAttemptAt: 0 } as const;

/** Returns the cursor of a new webhook that starts after `sequence`. */
export function newCursor(logId: string, sequence: number): WebhookCursor {
  return { logId, sequence, ...nothingPending, lastError: '', lastErrorAt: 0, lastDeliveredAt: 0 };
}
