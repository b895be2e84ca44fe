// The entry point for operator requests: provision, reprovision, restart, shutdown, release and helper dry runs.

import type { Identity } from '../../../shared/model/identity.js';
import { isCallHome } from '../../../shared/model/route.js';
import type { ReleaseResult } from '../fleet/operator-requests.js';
import { type ContactedBoot, reprovisioned, shutDown } from '../records/changes.js';
import type { NodeRecords } from '../records/node-records.js';
import type { HostSummary } from '../status/host-queries.js';
import { ControlError } from './control-error.js';
import { type DryRun, type DryRunInput, type DryRunOptions, dryRun } from './dry-run/dry-run.js';
import type { NodeLocation } from './identify-node.js';
import { nextBoot } from './next-boot.js';
import { type ProvisionOptions, type ProvisionRequest, provision } from './provision.js';
import { locationOf } from './recorded-location.js';
import { type StopOptions, type StopResult, stopNode } from './stop-node.js';

export interface ControlOptions extends ProvisionOptions, StopOptions {
  readonly records: NodeRecords;
  readonly dryRuns: DryRunOptions;
  /** Returns the current or last known state of a host, or undefined if it is unknown. */
  readonly getHost: (identity: Identity) => HostSummary | undefined;
}

/** Methods throw a ControlError if the request is rejected or fails. */
export class OperatorControl {
  readonly #options: ControlOptions;

  constructor(options: ControlOptions) {
    this.#options = options;
  }

  /**
   * Queues a host immediately. Does nothing if a run is in progress.
   *
   * @throws ControlError, or the signal's reason
   */
  async provision(request: ProvisionRequest, signal: AbortSignal): Promise<HostSummary | undefined> {
    await provision(this.#options, request, signal);
    return this.#options.getHost(request.identity);
  }

  /**
   * Puts a configured node back into provisioning mode.
   *
   * @param address host and port; empty to use the recorded address
   * @throws ControlError, or the signal's reason
   */
  async reprovision(identity: Identity, address: string, signal: AbortSignal): Promise<StopResult> {
    const { records, operatorRequests } = this.#options;
    const location = this.#locate(
      identity,
      address,
      'is already in provisioning mode, and a run is in progress',
    );
    const before = records.get(identity);
    // Register first, because the node may be sighted before its reply arrives.
    operatorRequests.expectReturn(identity);
    records.update(identity, () => ({ returnRequested: true }));
    try {
      const result = await stopNode(this.#options, 'REPROVISION', identity, location, signal);
      records.upsert(identity, (record) => reprovisioned(record, before, result.boot));
      return result;
    } catch (error) {
      const wasRefused = error instanceof ControlError && error.reason !== 'UNSETTLED';
      if (wasRefused) records.update(identity, () => ({ returnRequested: before?.returnRequested }));
      throw error;
    } finally {
      // The request is in no event, so only the stored record keeps it across a crash.
      await records.flushBriefly();
    }
  }

  /** Restarts a node's agent. Otherwise like {@link reprovision}. */
  async restart(identity: Identity, address: string, signal: AbortSignal): Promise<StopResult> {
    const { records } = this.#options;
    const result = await stopNode(
      this.#options,
      'RESTART',
      identity,
      this.#locate(identity, address),
      signal,
    );
    const record = records.get(identity);
    if (record !== undefined && record.source !== 'REPORTED' && !isCallHome(result.boot.address)) {
      const store = (boot: ContactedBoot | undefined) =>
        records.update(identity, ({ run }) => (run?.runId === record.run?.runId ? boot : undefined));
      // If polling fails, the record keeps the old boot, and the operator sees that the node did not return.
      nextBoot(this.#options, identity, result.boot).then(store, () => {});
    }
    return result;
  }

  /** Stops a node's agent. Otherwise like {@link reprovision}. */
  async shutdown(identity: Identity, address: string, signal: AbortSignal): Promise<StopResult> {
    const { records } = this.#options;
    const result = await stopNode(
      this.#options,
      'SHUTDOWN',
      identity,
      this.#locate(identity, address),
      signal,
    );
    records.upsert(identity, () => shutDown(result.boot));
    await records.flushBriefly();
    return result;
  }

  /** Releases a host, at the end of its run if one is in progress. @throws ControlError if the host is unknown */
  release(identity: Identity): ReleaseResult {
    const released = this.#options.operatorRequests.release(identity);
    if (released !== undefined) return released;
    throw new ControlError(
      'UNKNOWN_HOST',
      'HOST_NOT_FOUND',
      `cannot release ${identity}: the host is unknown`,
    );
  }

  /**
   * Runs the helper and predicts the run's outcome.
   *
   * @throws ControlError, InputError, or the signal's reason
   */
  dryRun(input: DryRunInput, signal: AbortSignal): Promise<DryRun> {
    return dryRun(this.#options.dryRuns, input, signal);
  }

  /** @throws ControlError if a run is in progress or the address is unknown */
  #locate(
    identity: Identity,
    address: string,
    ifRunning = 'has a run in progress; retry when it has ended',
  ): NodeLocation {
    const { hostReader, records } = this.#options;
    if (hostReader.get(identity)?.state === 'RUNNING') {
      throw new ControlError('NOT_NOW', 'PROVISIONING', `${identity} ${ifRunning}`);
    }
    const location = locationOf(records.get(identity), address);
    if (location !== undefined) return location;
    const message = `the address of ${identity} is unknown; pass it with --address`;
    throw new ControlError('UNKNOWN_HOST', 'HOST_NOT_FOUND', message);
  }
}
