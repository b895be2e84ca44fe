// Resolves a watch's requested start to a position in the event log.

import type { EventLogReader } from '../../../model/log-reader.ts';

/** The position directly after event `sequence` in a log. */
export interface Position {
  readonly logId: string;
  readonly sequence: number;
}

export type Start =
  | { readonly kind: 'EARLIEST' }
  | { readonly kind: 'NOW' }
  | { readonly kind: 'AFTER'; readonly position: Position };

/** A gap for a subscriber whose position is in a log that has been replaced. */
export interface LogReplaced {
  readonly kind: 'GAP';
  readonly reason: 'LOG_REPLACED';
  /** The ID of the replaced log. */
  readonly logId: string;
  readonly first: number;
  /** The end of the replaced log is unknown. */
  readonly last: 0;
}

export interface ResolvedStart {
  /** The first bookmark. Resuming from it starts the same watch again. */
  readonly position: Position;
  readonly replaced: LogReplaced | undefined;
  /** The sequence number in the current log after which the watch continues. */
  readonly after: number;
}

/** The subscriber's position is beyond the end of the log, or beyond any possible sequence number. */
export class NotReachedError extends Error {
  override readonly name = 'NotReachedError';

  /** @param last undefined if the log has been replaced */
  constructor(sequence: number, logId: string, last?: number) {
    const why = last === undefined ? 'the sequence number is too large' : `its last event is ${last}`;
    super(`the log ${logId} has no event ${sequence}: ${why}`);
  }
}

/** @throws NotReachedError */
export function resolveStart(log: EventLogReader, start: Start): ResolvedStart {
  switch (start.kind) {
    case 'EARLIEST':
      return at(log, Math.max(log.first - 1, 0));
    case 'NOW':
      return at(log, log.last);
    case 'AFTER': {
      const { logId, sequence } = start.position;
      if (logId !== log.logId) {
        if (sequence >= Number.MAX_SAFE_INTEGER) throw new NotReachedError(sequence, logId);
        return { position: start.position, replaced: logReplaced(start.position), after: 0 };
      }
      if (sequence > log.last) throw new NotReachedError(sequence, logId, log.last);
      return at(log, sequence);
    }
  }
}

/** Returns the gap for a subscriber at `position` in a replaced log. */
export function logReplaced({ logId, sequence }: Position): LogReplaced {
  return { kind: 'GAP', reason: 'LOG_REPLACED', logId, first: sequence + 1, last: 0 };
}

function at({ logId }: EventLogReader, sequence: number): ResolvedStart {
  return { position: { logId, sequence }, replaced: undefined, after: sequence };
}
