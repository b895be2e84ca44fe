// Derives timings and run statistics from the provisioner's event log.

import type { Stack } from '../../../../cli/demo/launch/stack.ts';
import { enumName } from '../../../../cli/presentation/text/enum-name.ts';
import {
  type Event,
  type ListEventsResponse,
  ProvisioningEventServiceClient,
} from '../../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome, Step } from '../../../../shared/gen/slipway/provisioner/v1/host.ts';
import { callUnary } from '../../../../shared/grpc/client/call.ts';
import type { Times } from '../side.ts';
import { withClient } from './connections.ts';

export class Timeline {
  /** When each node was first queued and when it was confirmed, as Unix times in milliseconds. */
  readonly queuedAt = new Map<string, number>();
  readonly confirmedAt = new Map<string, number>();
  readonly #runs = new Map<string, number>();
  readonly #outcomes = new Map<string, number>();
  readonly #failedAttempts = new Map<string, number>();
  #first = Number.POSITIVE_INFINITY;
  #lastRestart = 0;
  #lastConfirmed = 0;
  #events = 0;

  add({ identity, time, details }: Event): void {
    const at = time?.getTime() ?? Number.NaN;
    this.#events += 1;
    switch (details?.$case) {
      case 'hostQueued':
        if (!this.queuedAt.has(identity)) this.queuedAt.set(identity, at);
        return;
      case 'runStarted':
        this.#first = Math.min(this.#first, at);
        count(this.#runs, identity);
        return;
      case 'stepFailed': {
        const { step, code, reason } = details.value;
        count(this.#failedAttempts, [enumName(Step, step), code, reason].filter(Boolean).join(' '));
        return;
      }
      case 'runFinished':
        count(this.#outcomes, enumName(Outcome, details.value.outcome));
        this.#lastRestart = Math.max(this.#lastRestart, at);
        return;
      case 'nodeConfirmed':
        this.confirmedAt.set(identity, at);
        this.#lastConfirmed = Math.max(this.#lastConfirmed, at);
        return;
      default:
    }
  }

  get times(): Times {
    return { first: this.#first, lastRestart: this.#lastRestart, lastInService: this.#lastConfirmed };
  }

  /** Runs per node, failed attempts by step, status code and reason, and run outcomes. */
  get runs() {
    const counts = [...this.#runs.values()];
    return {
      nodes: counts.length,
      fewestPerNode: counts.reduce((one, other) => Math.min(one, other), Number.POSITIVE_INFINITY),
      mostPerNode: counts.reduce((one, other) => Math.max(one, other), 0),
      failedAttempts: Object.fromEntries(this.#failedAttempts),
      outcomes: Object.fromEntries(this.#outcomes),
      events: this.#events,
    };
  }
}

function count(counts: Map<string, number>, name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1);
}

/** Reads the whole event log, skipping the events of excluded nodes. */
export function readTimeline(
  stack: Stack,
  tls: boolean,
  isExcluded: (identity: string) => boolean,
): Promise<Timeline> {
  return withClient(ProvisioningEventServiceClient, stack, 'provisioner', tls, async (client) => {
    const timeline = new Timeline();
    let pageToken = '';
    do {
      const page: ListEventsResponse = await callUnary(
        client.listEvents.bind(client),
        { pageSize: 1000, pageToken, filter: undefined, newestFirst: false },
        { timeoutMs: 60_000 },
      );
      if (page.gaps.length > 0) throw new Error('the event log has a gap, so the measurement is incomplete');
      for (const event of page.events) if (!isExcluded(event.identity)) timeline.add(event);
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
    return timeline;
  });
}
