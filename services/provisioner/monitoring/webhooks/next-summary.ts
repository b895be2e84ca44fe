// Reads a Slack webhook's whole backlog from the event log into one summary.

import type { WebhookCursor } from '../../model/webhook.ts';
import { summaryEvent } from './cloud-events.ts';
import { type Message, type MessageSource, type NextMessage, nextMessage } from './next-message.ts';
import { Summary } from './slack-summary.ts';
import { repeatKeyOf } from './slack-topics.ts';

/** The number of decoded events that are in memory at a time. */
const pageSize = 256;

/**
 * Returns the same summary again for a cursor with `pendingThrough`, as long as the log has its events.
 *
 * @throws StoreError; the signal's reason
 */
export async function nextSummary(
  source: MessageSource,
  cursor: WebhookCursor,
  signal: AbortSignal,
): Promise<NextMessage> {
  const range = { ...cursor, pendingThrough: cursor.pendingThrough || source.log.last };
  const { start, message: first } = await nextMessage(source, range, pageSize);
  if (first === undefined) return { start, message: undefined };
  const summary = new Summary(source.site);
  const counts = { events: 0, gaps: 0 };
  const repeatKeys = new Set<string>();
  let { end } = first;
  for (let page: Message | undefined = first; page?.end.logId === end.logId;) {
    signal.throwIfAborted();
    for (const event of page.events) summary.add(event);
    for (const key of page.events.flatMap((event) => repeatKeyOf(event) ?? [])) repeatKeys.add(key);
    counts.events += page.counts.events;
    counts.gaps += page.counts.gaps;
    end = page.end;
    // The range does not apply to a replaced log, so that gap has a summary of its own.
    if (end.sequence === 0) break;
    page = (await nextMessage(source, { ...range, ...end }, pageSize)).message;
  }
  const event = summaryEvent(source.site, first.events[0], end.sequence, summary.text());
  return { start, message: { events: [event], counts, end, repeatKeys } };
}
