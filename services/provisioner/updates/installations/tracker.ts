// Makes a node's record follow the installation that the node reports, whether that is newer, older or unknown.

import { sleep } from '../../../../shared/async/clock.ts';
import { Semaphore } from '../../../../shared/async/semaphore.ts';
import { messageOf } from '../../../../shared/errors.ts';
import type { CheckIn } from '../../../../shared/model/check-in.ts';
import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.ts';
import { withAgentState } from '../../model/agent-upgrade.ts';
import type { Deliveries, Delivery } from '../../model/delivery.ts';
import {
  type DeliveryMatch,
  installedCertificates,
  matchDeliveries,
  type NodeReport,
  reportedFiles,
  supersededIds,
} from '../../model/delivery-match.ts';
import type { SightedNode } from '../../model/node-event.ts';
import { installedRun, isOpen, lastDeliveredRun, type NodeRecord } from '../../model/node-record.ts';
import { logMarkOf } from '../../model/restored.ts';
import type { Runtime } from '../../model/runtime.ts';
import { installed } from '../../state/records/apply-installation.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import { lacksAgentCheck } from '../deliveries/stored-input.ts';
import type { Assessor } from './assessor.ts';
import type { Inspector } from './inspector.ts';

export interface TrackerOptions extends Pick<Runtime, 'clock' | 'log' | 'events' | 'signal'> {
  readonly records: Pick<NodeRecords, 'get' | 'update'>;
  readonly deliveries: Pick<Deliveries, 'list'>;
  readonly inspector: Pick<Inspector, 'inspect'>;
  readonly assessor: Pick<Assessor, 'enqueue'>;
  /** Returns the event log's ID, which changes if the store goes back in time. */
  readonly logId: () => string;
  readonly owns: (identity: Identity) => boolean;
}

interface Report extends NodeReport, Pick<CheckIn, 'installationDigest' | 'factsDigest'> {
  /** Set if the report is a check-in, and so did not come over the node's own connection. */
  readonly key?: string;
}

const readRetryMs = 10_000;
/** A stored report key of another version does not match, so the node's next check-in is read again. */
const keyVersion = 2;

export class InstallationTracker {
  readonly #options: TrackerOptions;
  /** The latest report of each node whose deliveries are being read. */
  readonly #reading = new Map<Identity, Report>();
  /** After an upgrade or a restore, every node's check-in needs a read. */
  readonly #reads = new Semaphore(4);
  readonly #storeWarning: ThrottledWarning;

  constructor(options: TrackerOptions) {
    this.#options = options;
    this.#storeWarning = new ThrottledWarning(options.clock, (message) =>
      options.log.warn({ event: 'deliveries_read_failed' }, message),
    );
  }

  /**
   * Follows a check-in, and fetches from the node what the check-in omits. A repeated check-in reads nothing.
   *
   * @returns true if the record now reflects it
   */
  async checkedIn(node: SightedNode, runId: RunId, checkIn: CheckIn): Promise<boolean> {
    const { records, logId, log } = this.#options;
    const { identity, bootId } = node;
    const { installation, installationDigest, factsDigest } = checkIn;
    const ids = [logMarkOf(logId()), keyVersion, bootId.slice(-8), runId.slice(-8)];
    const key = [...ids, installationDigest, factsDigest, Number(installation !== undefined)].join();
    const record = records.get(identity);
    const isRepeat = record?.installation?.reportKey === key && installedRun(record) === runId;
    if (isRepeat && !this.#reading.has(identity)) return true;
    if (!(await this.follow(identity, { runId, installation, installationDigest, factsDigest, key })))
      return false;
    if (records.get(identity)?.installation?.awaitsInspection)
      this.#inspect(node, installationDigest).catch((err: unknown) =>
        log.error({ event: 'node_event_failed', identity, err }, 'cannot handle an event from discovery'),
      );
    return true;
  }

  /**
   * Applies a report to the record. If a check-in confirms an open run, a failed read is retried until that run ends.
   *
   * @returns false if the store failed, or if a later report or another provisioning has overtaken this one
   */
  async follow(identity: Identity, report: Report): Promise<boolean> {
    const { records, assessor, owns, clock } = this.#options;
    const provisionedBy = records.get(identity)?.confirmed?.runId;
    this.#reading.set(identity, report);
    let stored = await this.#readDeliveries(identity);
    // The next check-in can come after the run's confirmation timeout.
    while (stored === undefined && this.#confirmsOpenRun(identity, report)) {
      await sleep(clock, readRetryMs);
      if (this.#confirmsOpenRun(identity, report)) stored = await this.#readDeliveries(identity);
    }
    if (this.#reading.get(identity) !== report) return false;
    this.#reading.delete(identity);
    const record = records.get(identity);
    if (!stored || this.#options.signal.aborted || !owns(identity) || record?.state !== 'CONFIRMED')
      return false;
    if (record.confirmed?.runId !== provisionedBy) return false;

    this.#apply(record, stored, report);
    assessor.enqueue(identity);
    return true;
  }

  async #readDeliveries(identity: Identity): Promise<readonly Delivery[] | undefined> {
    try {
      return await this.#reads.use(() => this.#options.deliveries.list(identity));
    } catch (error) {
      this.#storeWarning.record(
        () => `cannot read the deliveries of ${identity}; its next check-in tries again: ${messageOf(error)}`,
      );
      return undefined;
    }
  }

  /** Returns true for a node's latest check-in if it reports a run that awaits its result. */
  #confirmsOpenRun(identity: Identity, report: Report): boolean {
    if (this.#options.signal.aborted || report.key === undefined || this.#reading.get(identity) !== report)
      return false;
    const { update, renewal } = this.#options.records.get(identity) ?? {};
    return [update, renewal].some((run) => isOpen(run) && run.runId === report.runId);
  }

  #apply(record: NodeRecord, stored: readonly Delivery[], report: Report): void {
    const { records, logId, clock } = this.#options;
    const { runId, installationDigest, factsDigest } = report;
    const known = reportedFiles(record, runId);
    const installation = report.installation === undefined ? known : withAgentState(report.installation);
    const isAwaitedUpdate = record.update?.runId === runId && record.update.state !== 'CONFIRMED';
    const lastRun = isAwaitedUpdate ? runId : lastDeliveredRun(record);
    const match = matchDeliveries(stored, { runId, installation }, lastRun);
    // A lost update changes what the node is granted, so only its own connection can establish one.
    const isDirect = report.key === undefined && report.installation !== undefined;
    const isUnverified = !isDirect && match.granted === undefined && match.lastDelivered !== lastRun;
    const digest = (report.installation && installationDigest) ?? known?.digest;
    const lacksDetails = installationDigest !== undefined && (installationDigest !== digest || isUnverified);
    const lacksFacts =
      factsDigest !== undefined &&
      match.installed !== undefined &&
      (match.installed.factsDigest !== factsDigest || lacksAgentCheck(match.installed, record.identity));
    const superseded = supersededIds(stored, match.credentials, clock.now());
    // A check-in without details must not end the findings about the node's services.
    const { unstoppedServices } = installation ?? record.installation ?? {};
    const awaitsInspection = lacksDetails || lacksFacts;
    const repeatKey = awaitsInspection ? undefined : report.key;
    const change = installed(record, match, {
      runId,
      digest,
      modifiedPaths: installation?.modifiedPaths ?? [],
      modifiedCount: installation?.modifiedCount ?? 0,
      ...(installation?.origins && { origins: installation.origins }),
      ...(installation?.earlierAttributes && { earlierAttributes: installation.earlierAttributes }),
      ...(unstoppedServices && { unstoppedServices }),
      ...(superseded.length > 0 && { superseded }),
      ...(awaitsInspection && { awaitsInspection }),
      reportKey: repeatKey ?? logMarkOf(logId()),
    });
    this.#announce(record, runId, match);
    records.update(record.identity, () => ({
      ...change,
      lastDelivered: isUnverified ? lastRun : match.lastDelivered,
    }));
  }

  async #inspect(node: SightedNode, installationDigest: string | undefined): Promise<void> {
    const { inspector, records } = this.#options;
    const installation = await inspector.inspect(node);
    const record = records.get(node.identity);
    const runId = record && installedRun(record);
    if (installation && runId && record.bootId === node.bootId && !this.#reading.has(node.identity))
      await this.follow(node.identity, { runId, installation, installationDigest });
  }

  /** Confirms a run that the node has activated, or logs that it reports an unexpected one. */
  #announce(record: NodeRecord, runId: RunId, match: DeliveryMatch): void {
    const { events, log } = this.#options;
    const { identity, update, renewal } = record;
    const expected = installedRun(record) ?? '';
    const run = [update, renewal].find((each) => each?.runId === runId);
    const delivery = match.installed?.runId === runId ? match.installed : undefined;
    // The stored delivery shows that this site sent the run, even if a crash has lost its events.
    const isUnrecorded =
      delivery !== undefined && runId > expected && match.configurationId === match.lastDelivered;
    // A managed node has the run's files, but reports a failure, if its new agent kept crashing.
    if (run?.reason === 'ACTIVATION_FAILED') return;
    if (run ? run.state !== 'CONFIRMED' : isUnrecorded) {
      const { credentialExpiresAt, profile = '', revision = '' } = delivery ?? {};
      const isRenewal = run ? run === renewal : delivery?.renewal === true;
      events.publish({
        type: 'UPDATE_CONFIRMED',
        identity,
        runId,
        renewal: isRenewal,
        credentialExpiresAt,
        profile,
        revision,
        certificates: installedCertificates(match),
      });
    } else if (runId !== expected) {
      log.warn(
        { event: 'installation_differs', identity, run_id: runId, expected_run_id: expected },
        'a node reports a different run from the recorded one, as after a restore of its disk or of the store; the record now follows it',
      );
    }
  }
}
