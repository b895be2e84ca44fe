// Masks secrets in the failure that a discovery event carries, before anything can log, store or show it.
//
// The failure keeps its hooks' output only if the agent or this provisioner knows every value that the node may have. For
// example, an agent of 0.6.0 masks nothing. If its rollback hook prints a password that was rotated before this process
// started, only the summary remains.
//
// The values are looked up in the store, so the node's later events wait, to keep their order. A node repeats its failure in
// every report. Once the record has the failure, a repeat is cut to its summary and passed on at once.

import { waitAtMost } from '../../../../shared/async/clock.ts';
import { TimeSlicer } from '../../../../shared/async/time-slicer.ts';
import { maskFailure, summaryOf, withoutOutput } from '../../../../shared/masking/failure-message.ts';
import type { ActivationFailure } from '../../../../shared/model/activation-failure.ts';
import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import type { RecalledSecrets } from '../../model/delivery.ts';
import { failedUpdateOf } from '../../model/failed-update.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import { awaitsResult, findRun, type NodeRecord, type RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Intake } from './intake.ts';

export interface FailureMaskerOptions extends Pick<Runtime, 'clock' | 'log' | 'signal'> {
  readonly intake: Pick<Intake, 'handle'>;
  readonly recordOf: RecordOf;
  /** Returns the secrets that the node may have had when the run failed. Undefined if the site cannot deliver any. */
  readonly secretsOf: ((record: NodeRecord, runId: RunId) => Promise<RecalledSecrets>) | undefined;
  readonly owns: (identity: Identity) => boolean;
}

/**
 * The time for the provisioner to read a node's secrets from the store, for masking.
 * @limit agent A failure that the agent has not masked may keep only its summary.
 */
const lookupTimeoutMs = 5_000;

const withheldNote =
  "The output may contain a secret that the site can no longer recognise, so it is only in the agent's log on the node";

export class FailureMasker {
  readonly #options: FailureMaskerOptions;
  readonly #slicer: TimeSlicer;
  /** Resolves when a node's waiting events have been passed on. */
  readonly #backlogs = new Map<Identity, Promise<void>>();

  constructor(options: FailureMaskerOptions) {
    this.#options = options;
    this.#slicer = new TimeSlicer(options.clock);
  }

  /** Like {@link Intake.handle}. */
  handle(event: NodeEvent, isOutdated = false): void {
    const { intake, secretsOf, owns, log } = this.#options;
    const { identity } = event.node;
    const backlog = this.#backlogs.get(identity);
    if (secretsOf === undefined) {
      intake.handle(event, isOutdated);
      return;
    }
    if (backlog === undefined && this.#newFailureIn(event) === undefined) {
      intake.handle(summarised(event), isOutdated);
      return;
    }
    const passOn = async () => {
      await backlog;
      const masked = await this.#masked(event);
      // The node's next owner has its own copy of the event.
      if (!this.#options.signal.aborted && owns(identity)) intake.handle(masked, isOutdated);
    };
    const done: Promise<void> = passOn()
      .catch((err) => log.error({ event: 'node_event_failed', err }, 'cannot handle an event from discovery'))
      .finally(() => {
        if (this.#backlogs.get(identity) === done) this.#backlogs.delete(identity);
      });
    this.#backlogs.set(identity, done);
  }

  /** Returns the event's failure if it is the result of a run, and the record does not have it yet. */
  #newFailureIn(event: NodeEvent): { record: NodeRecord; failure: ActivationFailure } | undefined {
    const failure = failureIn(event);
    const record = failure && this.#options.recordOf(event.node.identity);
    if (failure === undefined || record === undefined) return undefined;
    const run = findRun(record, failure.runId);
    const isNew =
      event.type === 'PROVISIONED'
        ? failedUpdateOf(record, failure) !== undefined
        : run !== undefined && awaitsResult(run);
    return isNew ? { record, failure } : undefined;
  }

  async #masked(event: NodeEvent): Promise<NodeEvent> {
    const found = this.#newFailureIn(event);
    if (found === undefined) return summarised(event);
    const { record, failure } = found;
    const { values, isComplete } = await this.#lookUp(record, failure.runId);
    const revealed = values.map((value) => value.reveal());
    const { message, secretsMasked } = failure;
    const masked =
      revealed.length === 0 ? message : await this.#slicer.run(() => maskFailure(message, revealed));
    return withMessage(event, isComplete || secretsMasked ? masked : withoutOutput(masked, withheldNote));
  }

  /** Never rejects. If the store does not answer, no value is known. */
  async #lookUp(record: NodeRecord, runId: RunId): Promise<RecalledSecrets> {
    const { secretsOf, clock, log } = this.#options;
    let secrets: RecalledSecrets | undefined;
    const lookUp = async () => {
      secrets = await secretsOf?.(record, runId);
    };
    await waitAtMost(clock, lookupTimeoutMs, lookUp());
    if (secrets !== undefined) return secrets;
    log.warn(
      { event: 'secrets_not_recalled', identity: record.identity, run_id: runId },
      "cannot read the node's deliveries from the store; its failure keeps the hook's output only if the agent has masked it",
    );
    return { values: [], isComplete: false };
  }
}

/** Leaves out a fallback, which has no hook's output, and whose text the record compares with that of the last one. */
function failureIn(event: NodeEvent): ActivationFailure | undefined {
  if (event.type === 'PROVISIONED')
    return event.updateFailure?.cause === 'AGENT_FELL_BACK' ? undefined : event.updateFailure;
  return 'activationFailure' in event ? event.activationFailure : undefined;
}

function summarised(event: NodeEvent): NodeEvent {
  const failure = failureIn(event);
  return failure === undefined ? event : withMessage(event, summaryOf(failure.message));
}

function withMessage(event: NodeEvent, message: string): NodeEvent {
  if (event.type === 'PROVISIONED' && event.updateFailure)
    return { ...event, updateFailure: { ...event.updateFailure, message } };
  if ('activationFailure' in event)
    return { ...event, activationFailure: { ...event.activationFailure, message } };
  return event;
}
