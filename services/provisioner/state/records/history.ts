// Builds a node's longer history from its events, with the functions that build its record.

import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import type { ProvisioningEvent } from '../../model/event.ts';
import type { NodeRecord, RecordedRun } from '../../model/node-record.ts';
import { applyEvent, isForgotten, isRecorded } from './apply-event.ts';
import { applyToRun, startedRun } from './apply-to-run.ts';

/** An event with the time and the instance ID with which it was logged. */
export interface HistoryEvent {
  readonly event: ProvisioningEvent;
  readonly at: number;
  readonly provisioner: string;
}

export interface History {
  /** The record as far as these events determine it. */
  readonly record: NodeRecord | undefined;
  /** Oldest first. A run whose start has expired is omitted. */
  readonly runs: ReadonlyMap<RunId, RecordedRun & { readonly provisioner: string }>;
}

/** Returns undefined if the log cannot be read. */
export type HistoryLoader = (identity: Identity) => Promise<History | undefined>;

/** @param events one node's events, oldest first */
export function historyOf(events: readonly HistoryEvent[]): History {
  const runs = new Map<RunId, RecordedRun & { readonly provisioner: string }>();
  let record: NodeRecord | undefined;
  for (const { event, at, provisioner } of events) {
    if (isRecorded(event)) record = applyEvent(record, event, at);
    if (isForgotten(event)) runs.clear();
    if (event.type === 'RUN_STARTED') runs.set(event.runId, { ...startedRun(event, at), provisioner });
    const run = 'runId' in event && event.runId !== undefined ? runs.get(event.runId) : undefined;
    if (run !== undefined) runs.set(run.runId, { ...run, ...applyToRun(run, event, at) });
  }
  return { record, runs };
}
