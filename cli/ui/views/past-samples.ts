// Reconstructs the charts' samples from the event log, for the time before the dashboard started.

import { type Event, EventType } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { chartPeriodMs, type Sample } from '../protocol.ts';
import { isFailedRun } from './events.ts';
import { chartWindowMs } from './history.ts';

type Place = 'queued' | 'running' | 'idle';

/** The node's state before and after each type of event. `from` applies only if no earlier event gave its state. */
const moves: ReadonlyMap<EventType, readonly [from: Place, to: Place]> = new Map([
  [EventType.HOST_QUEUED, ['idle', 'queued']],
  [EventType.RUN_STARTED, ['queued', 'running']],
  [EventType.RUN_FINISHED, ['running', 'idle']],
  [EventType.HOST_RELEASED, ['idle', 'idle']],
] as const);

export const chartEventTypes: readonly EventType[] = [...moves.keys(), EventType.NODE_CONFIRMED];

/**
 * Returns samples from the oldest event, or the start of the charts' period, until now. Events give only the changes of
 * the queue, so its lengths are counted back from the status.
 *
 * @param events the newest events of the log, oldest first
 */
export function pastSamples(events: readonly Event[], status: GetStatusResponse, now: number): Sample[] {
  const timeOf = (event: Event | undefined) => event?.time?.getTime() ?? now;
  const steps = Math.ceil(Math.min(now - timeOf(events[0]), chartPeriodMs) / chartWindowMs);
  const places = new Map<string, Place>();
  const totals = { queued: 0, running: 0, idle: 0 };
  const samples = [];
  let next = 0;
  for (let step = steps; step >= 0 && steps > 0; step -= 1) {
    const time = now - 1 - step * chartWindowMs;
    let [confirmed, failed] = [0, 0];
    for (let event = events[next]; event && timeOf(event) <= time; event = events[++next]) {
      const move = moves.get(event.type);
      if (move !== undefined) {
        totals[places.get(event.identity) ?? move[0]] -= 1;
        totals[move[1]] += 1;
        places.set(event.identity, move[1]);
      }
      if (timeOf(event) <= time - chartWindowMs) continue;
      if (event.type === EventType.NODE_CONFIRMED) confirmed += 1;
      if (isFailedRun(event)) failed += 1;
    }
    samples.push({ time, confirmed, failed, ...totals });
  }
  return samples.map(({ time, confirmed, failed, queued, running }) => ({
    time,
    confirmed: (confirmed * 1000) / chartWindowMs,
    failed: (failed * 1000) / chartWindowMs,
    queued: Math.max(queued - totals.queued + (status.queue?.entries ?? 0), 0),
    running: Math.max(running - totals.running + (status.workers?.busy ?? 0), 0),
  }));
}
