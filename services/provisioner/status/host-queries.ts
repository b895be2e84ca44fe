// Answers ListHosts and GetHost by combining the fleet's hosts with node records and the event log.

import type { Clock } from '../../../shared/async/clock.js';
import type { BootId, Identity, RunId } from '../../../shared/model/identity.js';
import type { HostState } from '../fleet/admission.js';
import type { HostQuery, HostReader, HostView } from '../fleet/host-reader.js';
import type { StepName } from '../model/event.js';
import { lastFinishedRun, type NodeRecord } from '../model/node-record.js';
import type { ConfirmationResult, HostHistory, RunRecord } from './host-history.js';
import { mergeHistory } from './merge-history.js';
import { historyOf, toRunRecord } from './record-history.js';
import type { HostSituation, Wait, WaitContext } from './waits/wait.js';
import { waitsOf } from './waits/waits.js';

/** For a RELEASED host, the fields hold the last known values. Times are Unix milliseconds. */
export interface HostSummary {
  readonly identity: Identity;
  readonly state: HostState | 'RELEASED';
  readonly since: number | undefined;
  readonly until: number | undefined;
  readonly address: string;
  readonly bootId: BootId | undefined;
  readonly version: string;
  /** Hex. Empty if the node has no certificate. */
  readonly certificateSha256: string;
  readonly discovery: string;
  readonly admittedAt: number | undefined;
  readonly lastSightedAt: number | undefined;
  /** The 1-based queue position, or 0 if the host is not queued. */
  readonly queuePlace: number;
  readonly runId: RunId | undefined;
  readonly step: StepName | undefined;
  readonly failuresInRow: number;
  /** The newest run that has an outcome. */
  readonly lastRun: RunRecord | undefined;
}

/** `at` is the time of the result, or the deadline while the confirmation is pending. */
export interface ConfirmationStatus {
  readonly state: 'PENDING' | ConfirmationResult;
  readonly at: number | undefined;
}

export interface RunDetails extends RunRecord {
  /** The time elapsed so far if the run is active. Undefined if the run was interrupted. */
  readonly durationMs: number | undefined;
  /** Undefined if the run expects no confirmation. */
  readonly confirmed: ConfirmationStatus | undefined;
}

export interface HostDetails {
  readonly host: HostSummary;
  /** The most important wait comes first. */
  readonly waits: readonly Wait[];
  /** Newest first. */
  readonly runs: readonly RunDetails[];
}

export interface PendingConfirmation {
  /** The deadline. Undefined until the run ends. */
  readonly until: number | undefined;
}

export interface HostQueriesOptions {
  readonly clock: Clock;
  /** When this process started, in Unix milliseconds. */
  readonly startedAt: number;
  readonly hostReader: HostReader;
  readonly recordOf: (identity: Identity) => NodeRecord | undefined;
  /** Returns the run's confirmation if it is still pending. */
  readonly pendingConfirmation: (runId: RunId) => PendingConfirmation | undefined;
  readonly waitContext: () => WaitContext;
}

export class HostQueries {
  readonly #options: HostQueriesOptions;

  constructor(options: HostQueriesOptions) {
    this.#options = options;
  }

  /** Returns one page of the hosts in the fleet, ordered by identity. */
  page(query: HostQuery): { readonly hosts: readonly HostSummary[]; readonly more: boolean } {
    const hostReader = this.#options.hostReader;
    const { hosts, more } = hostReader.page(query);
    const queued = hosts.filter(({ state }) => state === 'QUEUED').map(({ identity }) => identity);
    const positions = hostReader.queuePositions(new Set(queued));
    const summaries = hosts.map((view) =>
      this.#summary(view, this.#lastRun(view.identity), positions.get(view.identity) ?? 0),
    );
    return { hosts: summaries, more };
  }

  /**
   * Returns the details of a host, or undefined if there is no record or history of it.
   *
   * @param loadFromLog returns the node's history in the event log, which has the runs before the latest
   */
  of(
    identity: Identity,
    loadFromLog: (identity: Identity) => HostHistory | undefined = () => undefined,
  ): HostDetails | undefined {
    const hostReader = this.#options.hostReader;
    const view = hostReader.get(identity);
    const record = this.#options.recordOf(identity);
    const recorded =
      record && historyOf(record, view !== undefined, this.#options.clock.now(), this.#options.startedAt);
    const past = mergeHistory(recorded, loadFromLog(identity), view !== undefined);
    if (view === undefined) return past && this.#releasedDetails(past);
    const position =
      view.state === 'QUEUED' ? (hostReader.queuePositions(new Set([identity])).get(identity) ?? 0) : 0;
    const host = this.#summary(view, lastEnded(past), position);
    const known = past ?? { identity, runs: [], released: undefined, loop: undefined, conflict: undefined };
    return this.#details(host, situationOf(view, position), known, view);
  }

  #lastRun(identity: Identity): RunRecord | undefined {
    const record = this.#options.recordOf(identity);
    const run = record && lastFinishedRun(record);
    return run && toRunRecord(run, this.#options.startedAt);
  }

  #summary(view: HostView, lastRun: RunRecord | undefined, queuePlace: number): HostSummary {
    const { identity, state, since, until, node, version, admittedAt, lastSightedAt, run } = view;
    const { address, bootId, certificateSha256, discovery } = node;
    return {
      identity,
      state,
      since,
      until,
      address,
      bootId,
      version,
      certificateSha256,
      discovery,
      admittedAt,
      lastSightedAt,
      queuePlace,
      runId: run?.runId,
      step: run?.progress.step,
      failuresInRow: this.#options.hostReader.failuresInRow(identity),
      lastRun,
    };
  }

  #releasedDetails(past: HostHistory): HostDetails {
    const { identity, released } = past;
    const lastRun = lastEnded(past);
    const host: HostSummary = {
      ...(released ?? unknownRecord),
      identity,
      state: 'RELEASED',
      since: released?.at,
      until: undefined,
      bootId: released?.bootId ?? lastRun?.bootId,
      queuePlace: 0,
      runId: undefined,
      step: undefined,
      failuresInRow: this.#options.hostReader.failuresInRow(identity),
      lastRun,
    };
    return this.#details(host, { state: 'RELEASED' }, past, undefined);
  }

  #details(
    host: HostSummary,
    situation: HostSituation,
    past: HostHistory,
    view: HostView | undefined,
  ): HostDetails {
    const { waitContext } = this.#options;
    const runs = past.runs.map((run) => this.#runDetails(run, view));
    const waiting = runs.find(({ outcome, confirmed }) => outcome && confirmed?.state === 'PENDING');
    const waits = waitsOf(
      {
        situation,
        lastSightedAt: host.lastSightedAt,
        isStale: view?.isStale ?? false,
        failuresInRow: host.failuresInRow,
        past,
        pending: waiting && { run: waiting, until: waiting.confirmed?.at },
      },
      waitContext(),
    );
    return { host, waits, runs };
  }

  #runDetails(run: RunRecord, view: HostView | undefined): RunDetails {
    const { clock, pendingConfirmation } = this.#options;
    const now = view?.run?.runId === run.runId ? view.run : undefined;
    const pending = run.confirmation === undefined ? pendingConfirmation(run.runId) : undefined;
    return {
      ...run,
      ...(now && { fence: now.fence, lastStep: now.progress.step }),
      durationMs: run.durationMs ?? (run.earlier ? undefined : clock.now() - run.startedAt),
      confirmed:
        run.confirmation !== undefined
          ? { state: run.confirmation, at: run.confirmationAt }
          : pending && { state: 'PENDING', at: pending.until },
    };
  }
}

function lastEnded(past: HostHistory | undefined): RunRecord | undefined {
  return past?.runs.find(({ outcome }) => outcome !== undefined);
}

/** Defaults for a node whose host record was not kept. */
const unknownRecord = {
  address: '',
  version: '',
  certificateSha256: '',
  discovery: '',
  admittedAt: undefined,
  lastSightedAt: undefined,
};

function situationOf({ state, until, run, since }: HostView, position: number): HostSituation {
  switch (state) {
    case 'QUEUED':
      return { state, position };
    case 'RUNNING':
      return {
        state,
        progress: run?.progress ?? { step: undefined, wait: undefined, lastError: undefined },
      };
    case 'HELD':
    case 'BACKING_OFF':
      return { state, until: until ?? since };
  }
}
