// What happened in the world, as its provisioners told it: the runs of each node and how they ended, confirmations,
// and whatever contradicts itself.

import type { EventSink, ProvisioningEvent } from '../../../services/provisioner/model/event.js';
import type { OutcomeKind } from '../../../services/provisioner/model/outcome.js';
import type { Clock } from '../../../shared/async/clock.js';
import type { Identity, RunId } from '../../../shared/model/identity.js';

/** One run of one node. */
export interface RecordedRun {
  readonly runId: RunId;
  /** Which life of the provisioner it was of, from 1. */
  readonly instance: number;
  /** Undefined while it goes on, and where it was lost with its process. */
  outcome: OutcomeKind | undefined;
  /** Empty for outcomes that have none. */
  reason: string;
  message: string;
  /** `STEP` for each that was completed, `STEP code reason` for each attempt that failed. */
  readonly steps: string[];
}

/** A confirmation of a node. */
export interface RecordedConfirmation {
  readonly runId: RunId;
  /** Which life of the provisioner told of it. */
  readonly instance: number;
  /** Monotonic milliseconds. */
  readonly at: number;
  readonly onItsOwnWord: boolean;
}

export interface NodeHistory {
  readonly runs: RecordedRun[];
  readonly confirmations: RecordedConfirmation[];
  /** Every event of the node but for its steps, in words. */
  readonly lines: string[];
}

/** For so long a provisioner knows whom it confirmed (design, section 6): milliseconds. */
const confirmationTtlMs = 3_600_000;

export class EventHistory {
  /** Every event of every life. */
  readonly events: ProvisioningEvent[] = [];
  /** What must never be: two runs of a node at once, a run that ends twice, a node that is confirmed twice for a run. */
  readonly problems: string[] = [];
  /** Told of every event at once, and by which life. */
  onEvent: (event: ProvisioningEvent, instance: number) => void = () => {};
  readonly #clock: Clock;
  readonly #nodes = new Map<string, NodeHistory>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  of(identity: string): NodeHistory {
    const known = this.#nodes.get(identity) ?? { runs: [], confirmations: [], lines: [] };
    this.#nodes.set(identity, known);
    return known;
  }

  /** @returns what the provisioner of a life tells its events to */
  sink(instance: number): EventSink {
    return {
      publish: (event) => {
        this.events.push(event);
        if ('identity' in event) this.#record(event, instance);
        this.onEvent(event, instance);
      },
    };
  }

  #record(event: Extract<ProvisioningEvent, { readonly identity: Identity }>, instance: number): void {
    const node = this.of(event.identity);
    const line = lineOf(event);
    if (line !== undefined) node.lines.push(line);
    switch (event.type) {
      case 'RUN_STARTED':
        this.#started(node, event, instance);
        return;
      case 'RUN_FINISHED':
        this.#finished(node, event, instance);
        return;
      case 'STEP_COMPLETED':
      case 'STEP_FAILED':
        node.runs.find(({ runId }) => runId === event.runId)?.steps.push(stepOf(event));
        return;
      case 'NODE_CONFIRMED':
        this.#confirmed(node, event, instance);
    }
  }

  #confirmed(
    node: NodeHistory,
    { identity, runId, onItsOwnWord }: EventOf<'NODE_CONFIRMED'>,
    instance: number,
  ): void {
    const at = this.#clock.monotonic();
    const isCached = (earlier: RecordedConfirmation) =>
      earlier.instance === instance && at - earlier.at < confirmationTtlMs;
    if (node.confirmations.some((earlier) => earlier.runId === runId && isCached(earlier))) {
      this.problems.push(`${identity}: run ${runId} is confirmed once more`);
    }
    node.confirmations.push({ runId, instance, at, onItsOwnWord });
  }

  #started(node: NodeHistory, { identity, runId }: EventOf<'RUN_STARTED'>, instance: number): void {
    const active = node.runs.find((run) => run.instance === instance && run.outcome === undefined);
    if (active !== undefined) this.problems.push(`${identity}: ${runId} began while ${active.runId} went on`);
    node.runs.push({ runId, instance, outcome: undefined, reason: '', message: '', steps: [] });
  }

  #finished(node: NodeHistory, event: EventOf<'RUN_FINISHED'>, instance: number): void {
    const run = node.runs.find(({ runId }) => runId === event.runId);
    if (run === undefined || run.instance !== instance) {
      this.problems.push(`${event.identity}: ${event.runId} ended and had not begun`);
      return;
    }
    if (run.outcome !== undefined) this.problems.push(`${event.identity}: ${event.runId} ended twice`);
    run.outcome = event.outcome;
    run.reason = event.reason;
    run.message = event.message;
  }
}

type EventOf<T extends ProvisioningEvent['type']> = Extract<ProvisioningEvent, { readonly type: T }>;

function stepOf(event: EventOf<'STEP_COMPLETED'> | EventOf<'STEP_FAILED'>): string {
  if (event.type === 'STEP_COMPLETED') return event.step;
  return [event.step, event.code, event.reason].filter((word) => word !== '').join(' ');
}

function lineOf(event: ProvisioningEvent): string | undefined {
  switch (event.type) {
    case 'STEP_COMPLETED':
    case 'STEP_FAILED':
      return stepOf(event);
    case 'RUN_FINISHED':
      return [event.type, event.outcome, event.reason, event.message, event.nextState]
        .filter(Boolean)
        .join(' ');
    case 'HOST_QUEUED':
    case 'HOST_RELEASED':
      return `${event.type} ${event.cause}`;
    default:
      return event.type;
  }
}
