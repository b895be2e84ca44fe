// Removes the hooks' output from a node's failure if it may contain a secret, before anything can log, store or show it.
//
// Only the agent masks secrets. If the node may have secrets and its agent has not set `secrets_masked`, only the failure's
// summary remains. For example, an agent cannot mask a password if it comes from the helper, or if a template
// inserts only a part of it.
//
// Only the stored deliveries show whether a node may have secrets, because its files can outlast the profile that listed
// them. The node's later events wait for that read, to keep their order.

import { waitAtMost } from '../../../../shared/async/clock.ts';
import { withoutOutput } from '../../../../shared/masking/failure-message.ts';
import type { ActivationFailure } from '../../../../shared/model/activation-failure.ts';
import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import { failedUpdateOf } from '../../model/failed-update.ts';
import type { NodeEvent } from '../../model/node-event.ts';
import { awaitsResult, findRun, type NodeRecord, type RecordOf } from '../../model/node-record.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Intake } from './intake.ts';

export interface OutputFilterOptions extends Pick<Runtime, 'clock' | 'log' | 'signal'> {
  readonly intake: Pick<Intake, 'handle'>;
  readonly recordOf: RecordOf;
  readonly mayHaveSecrets: (record: NodeRecord, runId: RunId) => Promise<boolean>;
  readonly owns: (identity: Identity) => boolean;
}

/**
 * The time for the provisioner to read from the store whether a node may have secrets.
 * @limit agent A failure that the agent has not masked keeps only its summary.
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
    if (backlog === undefined && this.#newUnmaskedFailureIn(event) === undefined) {
      intake.handle(withoutUnmaskedOutput(event), isOutdated);
      return;
    }
    const passOn = async () => {
      await backlog;
      const filtered = (await this.#isFreeOfSecrets(event)) ? event : withoutUnmaskedOutput(event);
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
  #newUnmaskedFailureIn(event: NodeEvent): { record: NodeRecord; failure: ActivationFailure } | undefined {
    const failure = unmaskedFailureIn(event);
    const record = failure && this.#options.recordOf(event.node.identity);
    if (failure === undefined || record === undefined) return undefined;
    const run = findRun(record, failure.runId);
    const isNew =
      event.type === 'PROVISIONED'
        ? failedUpdateOf(record, failure) !== undefined
        : run !== undefined && awaitsResult(run);
    return isNew ? { record, failure } : undefined;
  }

  /** Returns true only if the store shows that the node of a new failure has no secrets. Never rejects. */
  async #isFreeOfSecrets(event: NodeEvent): Promise<boolean> {
    const { mayHaveSecrets, clock, log } = this.#options;
    const found = this.#newUnmaskedFailureIn(event);
    if (found === undefined) return false;
    const { record, failure } = found;
    let answer: boolean | undefined;
    const lookUp = async () => {
      answer = await mayHaveSecrets(record, failure.runId);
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

/** Returns the event's failure if it has output that the agent has not masked. */
function unmaskedFailureIn(event: NodeEvent): ActivationFailure | undefined {
  const failure = failureIn(event);
  if (failure === undefined) return undefined;
  // The agent masks only its hooks' output, and not that of a new agent's trial.
  if (failure.secretsMasked && failure.cause !== 'AGENT_UPGRADE_FAILED') return undefined;
  const hasOutput = withoutOutput(failure.message) !== failure.message;
  return hasOutput ? failure : undefined;
}

/** Leaves out a fallback, which has no output, and whose text the record compares with that of the last one. */
function failureIn(event: NodeEvent): ActivationFailure | undefined {
  if (event.type === 'PROVISIONED')
    return event.updateFailure?.cause === 'AGENT_FELL_BACK' ? undefined : event.updateFailure;
  return 'activationFailure' in event ? event.activationFailure : undefined;
}

function withoutUnmaskedOutput(event: NodeEvent): NodeEvent {
  const failure = unmaskedFailureIn(event);
  if (failure === undefined) return event;
  const summarised = { ...failure, message: withoutOutput(failure.message) };
  if (event.type === 'PROVISIONED') return { ...event, updateFailure: summarised };
  return 'activationFailure' in event ? { ...event, activationFailure: summarised } : event;
}
