// Defines the storage interface for webhook cursors.

import type { WebhookCursor } from '../../model/webhook.ts';

export interface ClaimedCursor {
  /** A fencing token: only the latest claim may save the cursor. */
  readonly epoch: number;
  readonly cursor: WebhookCursor;
}

/** Changes are durable when they resolve. Every method rejects with StoreError if the storage is unavailable. */
export interface WebhookStore {
  /** Returns all cursors by name, including those of webhooks that are no longer configured. */
  list(): Promise<ReadonlyMap<string, WebhookCursor>>;
  /** Stores `initial` for each name that has no cursor. */
  create(names: readonly string[], initial: WebhookCursor): Promise<void>;
  /** Invalidates earlier claims and returns the cursor, which is `initial` if there was none. */
  claim(name: string, initial: WebhookCursor): Promise<ClaimedCursor>;
  /** Returns false, and changes nothing, if there has been a later claim. */
  save(name: string, claimed: ClaimedCursor): Promise<boolean>;
}
