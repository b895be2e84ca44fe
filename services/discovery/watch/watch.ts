// Streams a snapshot, a SYNCED marker and then live events to one watcher. A resuming watcher gets only the events
// that it missed.
// Events are never dropped silently. If the ring buffer overtakes a watcher before SYNCED, it gets a new snapshot
// on the same stream. After SYNCED the stream fails, because a second snapshot would make the resume position
// ambiguous.

import type { Clock } from '../../../shared/async/clock.ts';
import type { NodeEvent } from '../model/node-event.ts';
import { type Lease, nodeOf } from '../registry/lease.ts';
import { type EventLog, OutOfRangeError, type Position } from './event-log.ts';
import { matches, type NodeFilter } from './filter.ts';

/** The state that a snapshot is built from. It must be safe to iterate while it changes. */
export interface SnapshotSource {
  live(): Iterable<Lease>;
  provisionedEvents(): Iterable<NodeEvent>;
}

export type WatchItem =
  /** An event from the log. */
  | { readonly kind: 'EVENT'; readonly revision: number; readonly event: NodeEvent }
  /** An entry of the snapshot that started at `revision`. */
  | { readonly kind: 'SNAPSHOT'; readonly revision: number; readonly event: NodeEvent }
  /** The snapshot or the replay is complete. Live events follow from `revision`. */
  | { readonly kind: 'SYNCED'; readonly revision: number };

export interface WatchOptions {
  readonly clock: Clock;
  readonly log: EventLog;
  readonly snapshotSource: SnapshotSource;
  readonly filter: NodeFilter;
  readonly resume: Position | undefined;
  /** Resolves when the watcher is ready for the next item. */
  readonly send: (item: WatchItem) => Promise<void>;
  readonly signal: AbortSignal;
}

/** A snapshot yields to the event loop after scanning this many nodes. */
const scanBatchSize = 500;

/** The ring buffer overwrote events that a synced watcher had not read yet. */
export class OvertakenError extends Error {
  override readonly name = 'OvertakenError';
}

/**
 * Runs until the signal is aborted.
 *
 * @throws OvertakenError if the watcher reads too slowly; the signal's reason; any error from `send`
 */
export async function watch(options: WatchOptions): Promise<never> {
  options.log.watchers++;
  try {
    return await syncAndFollow(options);
  } finally {
    options.log.watchers--;
  }
}

async function syncAndFollow(options: WatchOptions): Promise<never> {
  const { log, resume } = options;
  let isSynced = false;
  const send = async (item: WatchItem) => {
    await options.send(item);
    if (item.kind === 'SYNCED') isSynced = true;
  };
  const watcher = { ...options, send };
  let resumeFrom = resume !== undefined && log.holds(resume) ? resume.revision : undefined;
  for (;;) {
    try {
      const from = resumeFrom ?? (await sendSnapshot(watcher));
      await follow(watcher, from, resumeFrom === undefined ? from : log.last);
    } catch (error) {
      if (!(error instanceof OutOfRangeError)) throw error;
      if (isSynced) throw new OvertakenError('the watch fell behind the event buffer', { cause: error });
      resumeFrom = undefined;
    }
  }
}

/**
 * Sends a snapshot. The revision is read first, so changes made during the snapshot are always sent after it,
 * whether or not the snapshot also includes them.
 *
 * @returns the revision from which to follow the log
 */
async function sendSnapshot(options: WatchOptions): Promise<number> {
  const { clock, log, snapshotSource, filter, send, signal } = options;
  const revision = log.last;
  let scanned = 0;
  // If few nodes match the filter, `send` is rarely called and the scan would block the event loop.
  const countScanned = async () => {
    scanned += 1;
    if (scanned % scanBatchSize === 0) await yieldToEventLoop(signal);
  };
  for (const event of snapshotSource.provisionedEvents()) {
    await countScanned();
    if (matches(filter, event.node)) await send({ kind: 'SNAPSHOT', revision, event });
  }
  for (const lease of snapshotSource.live()) {
    await countScanned();
    if (!matches(filter, lease)) continue;
    const event = { type: 'SIGHTED', time: clock.now(), node: nodeOf(lease) } as const;
    await send({ kind: 'SNAPSHOT', revision, event });
  }
  return revision;
}

/** @throws the signal's reason */
async function yieldToEventLoop(signal: AbortSignal): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
  signal.throwIfAborted();
}

/** @param syncAt the revision after which SYNCED is sent */
async function follow(
  { log, filter, send, signal }: WatchOptions,
  from: number,
  syncAt: number,
): Promise<never> {
  log.checkRange(from);
  const synced = { kind: 'SYNCED', revision: syncAt } as const;
  if (from === syncAt) await send(synced);
  let revision = from;
  for (;;) {
    for (const event of await log.read(revision, signal)) {
      revision += 1;
      if (matches(filter, event.node)) await send({ kind: 'EVENT', revision, event });
      if (revision === syncAt) await send(synced);
    }
  }
}
