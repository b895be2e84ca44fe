// Removes the hooks' output from a node's failure if it may contain a secret, before anything can log, store or show it.
//
// Only the agent masks secrets. If the node may have a secret that its agent has not masked, only the failure's
// summary remains. For example, an agent cannot mask a password if it comes from the helper, or if a template
// inserts only a part of it.
//
// Only the stored deliveries show whether a node may have secrets, because its files can outlast the profile that listed
// them. The node's later events wait for that read, to keep their order.

import { waitAtMost } from '../../../../shared/async/clock.ts';
import { withoutOutput } from '../../../../shared/masking/failure-message.ts';
import type { ActivationFailure } from '../../../../shared/model/activation-failure.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { failedUpdateOf } from '../../model/failed-update.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import { awaitsResult, findRun, type NodeRecord, type RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Intake } from './intake.ts';

export interface OutputFilterOptions extends Pick<Runtime, 'clock' | 'log' | 'signal'> {
  readonly intake: Pick<Intake, 'handle'>;
  readonly recordOf: RecordOf;
  readonly mayHaveSecrets: (record: NodeRecord, failure: ActivationFailure) => Promise<boolean>;
  readonly owns: (identity: Identity) => boolean;
}

/**
 * The time for the provisioner to read from the store whether a node may have secrets.
 * @limit agent A failure keeps only its summary.
 */
const lookupTimeoutMs = 5_000;

export class OutputFilter {
  readonly #options: OutputFilterOptions;
  /** Resolves when a node's waiting events have been passed on. */
  readonly #backlogs = new Map<Identity, Promise<void>>();

  constructor(options: OutputFilterOptions) {
    this.#options = options;
  }

  /** Like {@link Intake.handle}. */
  handle(event: NodeEvent, isOutdated = false): void {
    const { intake, owns, signal, log } = this.#options;
    const { identity } = event.node;
    const backlog = this.#backlogs.get(identity);
    if (backlog === undefined && this.#newFailureIn(event) === undefined) {
      intake.handle(summarised(event), isOutdated);
      return;
    }
    const passOn = async () => {
      await backlog;
      const filtered = (await this.#isFreeOfSecrets(event)) ? event : summarised(event);
      // The node's next owner has its own copy of the event.
      if (!signal.aborted && owns(identity)) intake.handle(filtered, isOutdated);
    };
    const done: Promise<void> = passOn()
      .catch((err) => log.error({ event: 'node_event_failed', err }, 'cannot handle an event from discovery'))
      .finally(() => {
        if (this.#backlogs.get(identity) === done) this.#backlogs.delete(identity);
      });
    this.#backlogs.set(identity, done);
  }

  /** A node repeats its failure in every report. A failure that the record already has, or ignores, needs no read. */
  #newFailureIn(event: NodeEvent): { record: NodeRecord; failure: ActivationFailure } | undefined {
    const failure = failureWithOutputIn(event);
    const record = failure && this.#options.recordOf(event.node.identity);
    if (failure === undefined || record === undefined) return undefined;
    const run = findRun(record, failure.runId);
    const isNew =
      event.type === 'PROVISIONED'
        ? failedUpdateOf(record, failure) !== undefined
        : run !== undefined && awaitsResult(run);
    return isNew ? { record, failure } : undefined;
  }

  /** Returns true only if the store shows that a new failure can have no unmasked secret. Never rejects. */
  async #isFreeOfSecrets(event: NodeEvent): Promise<boolean> {
    const { mayHaveSecrets, clock, log } = this.#options;
    const found = this.#newFailureIn(event);
    if (found === undefined) return false;
    const { record, failure } = found;
    let answer: boolean | undefined;
    const lookUp = async () => {
      answer = await mayHaveSecrets(record, failure);
    };
    await waitAtMost(clock, lookupTimeoutMs, lookUp());
    if (answer !== undefined) return !answer;
    log.warn(
      { event: 'secrets_not_recalled', identity: record.identity, run_id: failure.runId },
      "cannot read the node's deliveries from the store, so its failure keeps only the summary",
    );
    return false;
  }
}

/** Returns the event's failure if it has output. */
function failureWithOutputIn(event: NodeEvent): ActivationFailure | undefined {
  const failure = failureIn(event);
  if (failure === undefined) return undefined;
  const hasOutput = withoutOutput(failure.message) !== failure.message;
  return hasOutput ? failure : undefined;
}

/** Leaves out a fallback, which has no output, and whose text the record compares with that of the last one. */
function failureIn(event: NodeEvent): ActivationFailure | undefined {
  if (event.type === 'PROVISIONED')
    return event.updateFailure?.cause === 'AGENT_FELL_BACK' ? undefined : event.updateFailure;
  return 'activationFailure' in event ? event.activationFailure : undefined;
}

function summarised(event: NodeEvent): NodeEvent {
  const failure = failureWithOutputIn(event);
  if (failure === undefined) return event;
  const summary = { ...failure, message: withoutOutput(failure.message) };
  if (event.type === 'PROVISIONED') return { ...event, updateFailure: summary };
  return 'activationFailure' in event ? { ...event, activationFailure: summary } : event;
}
