// Records the events of all simulated provisioners, groups them by node and detects inconsistent sequences.

import type { EventSink, ProvisioningEvent } from '../../../services/provisioner/model/event.ts';
import type { OutcomeKind } from '../../../services/provisioner/model/outcome.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import type { Identity, RunId } from '../../../shared/model/identity.ts';

export interface RecordedRun {
  readonly runId: RunId;
  /** The number of the provisioner instance that started the run, from 1. */
  readonly instance: number;
  /** Undefined while the run is active, or if its process crashed. */
  outcome: OutcomeKind | undefined;
  /** Empty if the outcome has no reason. */
  reason: string;
  message: string;
  /** True if the node did not acknowledge Restart. */
  unsettled: boolean;
  /** `STEP` for each completed step, and `STEP code reason` for each failed attempt. */
  readonly steps: string[];
}

export interface RecordedConfirmation {
  readonly runId: RunId;
  /** The number of the provisioner instance that emitted the confirmation. */
  readonly instance: number;
  /** Monotonic milliseconds. */
  readonly at: number;
  readonly onItsOwnWord: boolean;
}

export interface NodeHistory {
  readonly runs: RecordedRun[];
  readonly confirmations: RecordedConfirmation[];
  /** One human-readable line per event. */
  readonly lines: string[];
}

/** How long a provisioner suppresses duplicate confirmations. */
const confirmationTtlMs = 3_600_000;

export class EventHistory {
  /** The events of all provisioner instances, in order. */
  readonly events: ProvisioningEvent[] = [];
  /** Inconsistencies, such as overlapping runs of a node, or a run that ends or is confirmed twice. */
  readonly problems: string[] = [];
  /** Called synchronously for each event. */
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

  lastSummaryOf(identity: string): ProvisioningEvent['node'] {
    return this.events.findLast((event) => event.node && 'identity' in event && event.identity === identity)
      ?.node;
  }

  /** Returns the event sink for a provisioner instance. */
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
      this.problems.push(`${identity}: run ${runId} was confirmed twice`);
    }
    node.confirmations.push({ runId, instance, at, onItsOwnWord });
  }

  #started(node: NodeHistory, { identity, runId }: EventOf<'RUN_STARTED'>, instance: number): void {
    const active = node.runs.find((run) => run.instance === instance && run.outcome === undefined);
    if (active !== undefined)
      this.problems.push(`${identity}: ${runId} started while ${active.runId} was active`);
    node.runs.push({
      runId,
      instance,
      outcome: undefined,
      reason: '',
      message: '',
      unsettled: false,
      steps: [],
    });
  }

  #finished(node: NodeHistory, event: EventOf<'RUN_FINISHED'>, instance: number): void {
    const run = node.runs.find(({ runId }) => runId === event.runId);
    if (run === undefined || run.instance !== instance) {
      this.problems.push(`${event.identity}: ${event.runId} finished without having started`);
      return;
    }
    if (run.outcome !== undefined) this.problems.push(`${event.identity}: ${event.runId} finished twice`);
    run.outcome = event.outcome;
    run.reason = event.reason;
    run.message = event.message;
    run.unsettled = event.unsettled;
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
