// Answers ListHosts and GetHost. The node's record gives its state and past, the scheduler's host its place in the
// schedule, and the event log the runs that the record no longer has.

import type { Clock } from '../../../../shared/async/clock.ts';
import type { BootId, Identity, RunId } from '../../../../shared/model/identity.ts';
import type { HostState } from '../../cycle/queue/admission.ts';
import type { HostQuery, HostReader, HostView } from '../../cycle/queue/host-reader.ts';
import type { StepName } from '../../model/event.ts';
import {
  lastFinishedRun,
  type NodeRecord,
  type RecordedRun,
  type RecordOf,
} from '../../model/node-record.ts';
import type { History } from '../../state/records/history.ts';
import { newRecord } from '../../state/records/record-change.ts';
import type { ProvisionerInfo } from './status.ts';
import type { HostSituation, ShownRun, Wait, WaitContext } from './waits/wait.ts';
import { waitsOf } from './waits/waits.ts';

const maxRunsPerHost = 8;

/** For a RELEASED host, the fields hold the last known values. Times are Unix milliseconds. */
export interface HostSummary {
  readonly identity: Identity;
  readonly state: HostState | 'RELEASED';
  readonly since: number | undefined;
  readonly until: number | undefined;
  readonly address: string;
  readonly bootId: BootId | '';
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
  readonly lastRun: RecordedRun | undefined;
}

/** `durationMs` is the time elapsed so far if the run is active, and undefined if it was interrupted. */
export interface RunDetails extends ShownRun {
  /** Undefined if the run expects no confirmation. `at` is the time of the result, or else the deadline. */
  readonly confirmed:
    | {
        readonly state: 'PENDING' | NonNullable<RecordedRun['confirmation']>;
        readonly at: number | undefined;
      }
    | undefined;
}

export interface HostDetails {
  readonly host: HostSummary;
  /** Undefined if the record was pruned. */
  readonly record: NodeRecord | undefined;
  /** The most important wait comes first. */
  readonly waits: readonly Wait[];
  /** Newest first. */
  readonly runs: readonly RunDetails[];
}

export interface HostQueriesOptions {
  readonly clock: Clock;
  readonly about: ProvisionerInfo;
  readonly hostReader: HostReader;
  readonly recordOf: RecordOf;
  /** Returns the run's confirmation if it is still pending. `until` is its deadline, once the run has ended. */
  readonly pendingConfirmation: (runId: RunId) => { readonly until: number | undefined } | undefined;
  readonly waitContext: () => WaitContext;
}

export class HostQueries {
  readonly #options: HostQueriesOptions;

  constructor(options: HostQueriesOptions) {
    this.#options = options;
  }

  /** Returns one page of the hosts in the scheduler, ordered by identity. */
  page(query: HostQuery): { readonly hosts: readonly HostSummary[]; readonly more: boolean } {
    const { hostReader, recordOf } = this.#options;
    const { hosts, more } = hostReader.page(query);
    const queued = hosts.filter(({ state }) => state === 'QUEUED').map(({ identity }) => identity);
    const positions = hostReader.queuePositions(new Set(queued));
    return {
      hosts: hosts.map((view) => trackedHost(view, recordOf(view.identity), positions.get(view.identity))),
      more,
    };
  }

  /** Returns the details of a host, or undefined if the node is unknown. */
  of(identity: Identity, history?: History): HostDetails | undefined {
    const { hostReader, recordOf, waitContext, clock } = this.#options;
    const view = hostReader.get(identity);
    const stored = recordOf(identity);
    const record = stored ?? history?.record ?? (view && newRecord(identity, clock.now()));
    if (record === undefined) return undefined;
    const position = hostReader
      .queuePositions(new Set(view?.state === 'QUEUED' ? [identity] : []))
      .get(identity);
    const host = view === undefined ? releasedHost(record) : trackedHost(view, record, position);
    const runs = this.#runs(record, history).map((run) => this.#runDetails(run, view));
    const waiting = runs.find(({ outcome, confirmed }) => outcome && confirmed?.state === 'PENDING');
    const facts = {
      situation: situationOf(host, view),
      lastSightedAt: host.lastSightedAt,
      isStale: view?.isStale ?? false,
      record,
      runs,
      pending: waiting && { run: waiting, until: waiting.confirmed?.at },
    };
    return { host, record: stored, waits: waitsOf(facts, waitContext()), runs };
  }

  /** The record's runs take precedence, because their events may be uncommitted, lost or expired. */
  #runs({ run, previousRun }: NodeRecord, history: History | undefined): ShownRun[] {
    const { startedAt, provisioner } = this.#options.about;
    const recorded = [run, previousRun].filter((each) => each !== undefined);
    const logged = [...(history?.runs.values() ?? [])].reverse();
    const older = logged.filter(({ runId }) => !recorded.some((each) => each.runId === runId));
    return [...recorded, ...older].slice(0, maxRunsPerHost).map((each) => {
      // Only the log has the last step of an interrupted run, and shows that another member started a run.
      const fromLog = history?.runs.get(each.runId);
      const earlier =
        fromLog === undefined ? each.startedAt < startedAt : fromLog.provisioner !== provisioner;
      return { ...each, lastStep: each.lastStep ?? fromLog?.lastStep, earlier };
    });
  }

  #runDetails(run: ShownRun, view: HostView | undefined): RunDetails {
    const { clock, pendingConfirmation } = this.#options;
    const active = view?.run?.runId === run.runId ? view.run : undefined;
    const pending = pendingConfirmation(run.runId);
    return {
      ...run,
      ...(active && {
        fence: active.fence.toString(),
        lastStep: active.progress.step,
        durationMs: clock.now() - run.startedAt,
      }),
      confirmed:
        run.confirmation !== undefined
          ? { state: run.confirmation, at: run.confirmationAt }
          : pending && { state: 'PENDING', at: pending.until },
    };
  }
}

function trackedHost(view: HostView, record: NodeRecord | undefined, queuePlace = 0): HostSummary {
  const { node, run } = view;
  return {
    ...node,
    ...view,
    queuePlace,
    runId: run?.runId,
    step: run?.progress.step,
    failuresInRow: record?.failures ?? 0,
    lastRun: record && lastFinishedRun(record),
  };
}

function releasedHost(record: NodeRecord): HostSummary {
  const { identity, address, version, certificateSha256, discovery = '', admittedAt, lastSightedAt } = record;
  return {
    ...{ identity, address, version, certificateSha256, discovery, admittedAt, lastSightedAt },
    state: 'RELEASED',
    since: record.released?.at,
    until: undefined,
    bootId: record.bootId || (record.run?.bootId ?? ''),
    queuePlace: 0,
    runId: undefined,
    step: undefined,
    failuresInRow: record.failures,
    lastRun: lastFinishedRun(record),
  };
}

function situationOf({ state, until, queuePlace }: HostSummary, view: HostView | undefined): HostSituation {
  switch (state) {
    case 'QUEUED':
      return { state, position: queuePlace };
    case 'RUNNING':
      return {
        state,
        progress: view?.run?.progress ?? { step: undefined, wait: undefined, lastError: undefined },
      };
    case 'HELD':
    case 'BACKING_OFF':
      return { state, until: until ?? 0 };
    case 'RELEASED':
      return { state };
  }
}
