// The worker pool: dequeues hosts, checks that each still needs a run, and limits the number of concurrent runs.

import { type Identity, newRunId } from '../../../../shared/model/identity.ts';
import { incompleteRun, recentFailures, upgradedFrom } from '../../model/node-past.ts';
import type { RecordedRun, RecordOf } from '../../model/node-record.ts';
import type { Interruption, Outcome } from '../../model/outcome.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { RunInProgress, RunResult, StartRun } from '../run/run.ts';
import type { Breaker } from './breaker.ts';
import type { Host } from './host.ts';
import type { Hosts } from './hosts.ts';
import { type StalenessPolicy, staleAfterIntervals } from './staleness.ts';

export interface WorkersOptions extends Pick<Runtime, 'clock' | 'events'> {
  readonly workers: number;
  readonly hosts: Hosts;
  readonly recordOf: RecordOf;
  readonly staleness: StalenessPolicy;
  readonly breaker: Pick<Breaker, 'mayStart' | 'started' | 'ended'>;
  readonly startRun: StartRun;
  /** Checked before each run. */
  readonly mayStart: () => boolean;
  /** Returns false if another member of the cluster is responsible for the node. */
  readonly isAssigned?: (identity: Identity) => boolean;
  /** Called when a run ends. `incompleteRun` is an earlier run that configured the node without restarting it. */
  readonly ended: (host: Host, result: RunResult, incompleteRun?: RecordedRun) => void;
}

export class Workers {
  readonly #options: WorkersOptions;
  readonly #running = new Set<RunInProgress>();

  constructor(options: WorkersOptions) {
    this.#options = options;
  }

  get busy(): number {
    return this.#running.size;
  }

  /** Starts runs until the workers are busy, the queue is empty or starting is blocked. */
  fill(): void {
    const { workers, hosts, mayStart, breaker } = this.#options;
    while (this.#running.size < workers && mayStart() && breaker.mayStart) {
      const host = hosts.take();
      if (host === undefined) return;
      this.#dispatch(host);
    }
  }

  /** Interrupts every run that is before its point of no return. */
  interrupt(cause: Interruption): void {
    for (const run of this.#running) run.interrupt(cause);
  }

  /** Interrupts the runs that can be interrupted, gives the others `graceMs`, and waits for all of them. */
  async stop(graceMs: number): Promise<void> {
    for (const run of this.#running) {
      run.interrupt('STOPPING');
      run.shortenDeadlines(graceMs);
    }
    await Promise.all([...this.#running].map((run) => run.finished));
  }

  #dispatch(host: Host): void {
    const { hosts, staleness, isAssigned } = this.#options;
    if (isAssigned?.(host.identity) === false) {
      hosts.drop(host);
    } else if (host.provisioned) {
      this.#finishWithoutRpc(host, { kind: 'PROVISIONED', unsettled: false });
    } else if (host.request === undefined && staleness.isStale(host.lastSightedAt)) {
      const message = `not sighted for more than ${staleAfterIntervals} intervals`;
      this.#finishWithoutRpc(host, { kind: 'SKIPPED_STALE', message });
    } else {
      this.#start(host);
    }
  }

  #finishWithoutRpc(host: Host, outcome: Outcome): void {
    const runId = newRunId();
    this.#publishStart(host, { runId, fence: 0n });
    this.#options.ended(host, { runId, outcome, fetched: host.fetched, durationMs: 0 });
  }

  #start(host: Host): void {
    const { hosts, recordOf, breaker, startRun, ended, clock } = this.#options;
    const record = recordOf(host.identity);
    const incomplete = incompleteRun(record, host.node.bootId, clock.now());
    const run = startRun({
      node: host.node,
      fetched: host.fetched,
      queuedMs: clock.monotonic() - host.queuedAt,
      upgradedFrom: upgradedFrom(record, clock.now()),
      previous: record?.confirmed && { ...record.confirmed, requested: record.returnRequested === true },
      ...(incomplete && { incompleteRun: incomplete.runId }),
      ...(host.request?.kind === 'PROVISION' && host.request.force && { force: true }),
    });
    breaker.started(run.runId);
    hosts.run(host, run);
    this.#running.add(run);
    this.#publishStart(host, run);
    void run.finished.then((result) => {
      this.#running.delete(run);
      breaker.ended(run.runId);
      ended(host, result, incomplete);
      this.fill();
    });
  }

  #publishStart({ identity, node }: Host, { runId, fence }: Pick<RunInProgress, 'runId' | 'fence'>): void {
    const { events, recordOf, clock } = this.#options;
    const { bootId, address } = node;
    const failuresInRow = recentFailures(recordOf(identity), clock.now());
    events.publish({ type: 'RUN_STARTED', identity, runId, fence, bootId, address, failuresInRow });
  }
}
