// Asks static targets for their services' problems if the store may have gone back in time.
//
// A static target cannot report, so the site learns of a problem only when it confirms a run. Suppose that a run after a
// backup leaves one. The restored record then shows an earlier run without it. Such a record is marked as unchecked
// until the node answers, and then keeps the event log's ID, so that only another restore repeats the check.

import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { type Identity, newRunId } from '../../../../shared/model/identity.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import { type Dial, NodeCallError, type RunStatus } from '../../model/node-agent.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { isOwnRunId } from '../../model/run-id.ts';
import type { Runtime } from '../../model/runtime.ts';
import { isUncheckedTarget } from '../../model/service-problems.ts';
import { markedUnchecked, targetChecked, targetCheckFailed } from '../../state/records/changes.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import type { Fences } from './fences.ts';
import { type NodeTask, NodeTasks, type TaskFailure } from './retry/node-tasks.ts';
import { getRunStatus } from './retry/run-status.ts';
import { Session } from './session.ts';

export interface TargetChecksOptions extends Pick<Runtime, 'clock' | 'random' | 'signal'> {
  readonly records: Pick<NodeRecords, 'get' | 'update'>;
  readonly logId: () => string;
  readonly dial: Dial;
  readonly tokens: () => readonly Secret[];
  readonly fences: Fences;
  readonly identifyTimeoutMs: number;
  readonly rpcTimeoutMs: number;
}

/** A node that stays off is dialled about as often as discovery probes it by default. */
const backoff = { initialMs: 1_000, maxMs: 60_000 };
const maxConcurrentChecks = 32;

export class TargetChecks {
  readonly #options: TargetChecksOptions;
  readonly #tasks: NodeTasks;
  readonly #slots = new Semaphore(maxConcurrentChecks);

  constructor(options: TargetChecksOptions) {
    this.#options = options;
    this.#tasks = new NodeTasks(options);
  }

  /** Marks a record that this process has taken over if it needs a check, and calls the node until it answers. */
  resume({ identity, source, confirmed, checkIn }: NodeRecord): void {
    if (source !== 'PROBED' || confirmed === undefined || checkIn !== undefined) return;
    const logId = this.#options.logId();
    if (confirmed.checkedUnder === logId || isOwnRunId(logId, identity, confirmed.runId)) return;
    this.#options.records.update(identity, markedUnchecked);
    this.#tasks.start(identity, this.#taskFor(identity));
  }

  /** Every failure is retried, because an operator can remove any cause, such as a missing secret or binding. */
  #taskFor(identity: Identity): NodeTask {
    const { records, logId, tokens, fences } = this.#options;
    const newSession = () => new Session(newRunId(), fences.next(), tokens());
    // Attempts share a fence, because a newer one would make the node refuse an operator's concurrent command.
    let session = newSession();
    const attempt = async (signal: AbortSignal): Promise<TaskFailure | undefined> => {
      const record = records.get(identity);
      if (record?.state !== 'CONFIRMED') return { why: 'the node is not confirmed', isTransient: true };
      try {
        const { serviceProblems } = await this.#statusOf(record, session, signal);
        records.update(identity, (current) => targetChecked(current, serviceProblems, logId()));
        return undefined;
      } catch (error) {
        signal.throwIfAborted();
        if (isRefusal(error)) session = newSession();
        const why = messageOf(error);
        records.update(identity, (current) => targetCheckFailed(current, why));
        return { why, isTransient: true };
      }
    };
    return {
      backoff,
      isWanted: () => isUncheckedTarget(records.get(identity)),
      attempt: (signal) => this.#slots.use(() => attempt(signal), signal),
      mayRetry: () => true,
      onFailed: () => {},
    };
  }

  /** @throws if the node cannot be called, or is not configured */
  async #statusOf(
    { identity, address }: NodeRecord,
    session: Session,
    signal: AbortSignal,
  ): Promise<RunStatus> {
    const { dial, identifyTimeoutMs, rpcTimeoutMs } = this.#options;
    const agent = dial({ identity, address, certificateSha256: '', anyBoot: true });
    try {
      const found = await agent.identify({ timeoutMs: identifyTimeoutMs, signal });
      if (found.identity !== identity || found.isRebinding)
        throw new Error(`another machine answers at ${address}`);
      if (found.provisioning) throw new Error('the node is in provisioning mode');
      // Send no enrolment: the agent would save it, and the restored one can be out of date.
      const { enrolment: _, ...callee } = found;
      return await getRunStatus(agent, session, callee, { timeoutMs: rpcTimeoutMs, signal });
    } finally {
      agent.close();
    }
  }
}

/** Returns true if the node itself has refused the call, for example because of its fence or its proof. */
function isRefusal(error: unknown): boolean {
  return error instanceof NodeCallError && error.failure.kind === 'STATUS' && error.failure.reason !== '';
}
