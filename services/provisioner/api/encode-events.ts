// Builds responses from events that are already serialised, without decoding them. The field numbers below
// must match WatchEventsResponse, EventBatch and ListEventsResponse in events.proto.

import { BinaryWriter } from '@bufbuild/protobuf/wire';
import {
  GapReason,
  ListEventsResponse,
  WatchEventsResponse,
  type Gap as WireGap,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import type { LogGap } from '../model/log-reader.ts';
import type { LogReplaced, Position } from '../state/events/watch/start.ts';

const lengthDelimited = 2;
const tags = {
  response: { events: tag(1) },
  batch: { logId: tag(1), events: tag(2) },
  page: { events: tag(2) },
} as const;

/** @returns a serialised WatchEventsResponse */
export function encodeBatch(logId: string, events: readonly Buffer[]): Buffer {
  const writer = new BinaryWriter();
  writer.uint32(tags.response.events).fork().uint32(tags.batch.logId).string(logId);
  for (const event of events) writer.uint32(tags.batch.events).bytes(event);
  return Buffer.from(writer.join().finish());
}

/** @returns a serialised WatchEventsResponse */
export function encodeBookmark({ logId, sequence }: Position): Buffer {
  const position = { logId, sequence: BigInt(sequence) };
  return encodeResponse({ message: { $case: 'bookmark', value: { position } } });
}

/** @returns a serialised WatchEventsResponse */
export function encodeGap(logId: string, gap: LogGap | LogReplaced): Buffer {
  return encodeResponse({ message: { $case: 'gap', value: toGap(logId, gap) } });
}

/** @returns a serialised ListEventsResponse */
export function encodePage(page: {
  readonly logId: string;
  readonly events: readonly Buffer[];
  readonly gaps: readonly LogGap[];
  readonly nextPageToken: string;
}): Buffer {
  const { logId, events, gaps, nextPageToken } = page;
  const writer = new BinaryWriter();
  const wireGaps = gaps.map((gap) => toGap(logId, gap));
  ListEventsResponse.encode({ logId, events: [], gaps: wireGaps, nextPageToken }, writer);
  for (const event of events) writer.uint32(tags.page.events).bytes(event);
  return Buffer.from(writer.finish());
}

function encodeResponse(response: WatchEventsResponse): Buffer {
  return Buffer.from(WatchEventsResponse.encode(response).finish());
}

/** @param logId ID of the current log; a LOG_REPLACED gap carries the old log's ID instead */
function toGap(logId: string, gap: LogGap | LogReplaced): WireGap {
  return {
    logId: gap.reason === 'LOG_REPLACED' ? gap.logId : logId,
    first: BigInt(gap.first),
    last: BigInt(gap.last),
    reason: GapReason[gap.reason],
  };
}

function tag(field: number): number {
  return (field << 3) | lengthDelimited;
}
