// The entry point for operator requests: provision, reprovision, release and helper dry runs.

import type { Identity } from '../../../shared/model/identity.js';
import type { ReleaseResult } from '../fleet/operator-requests.js';
import type { HostSummary } from '../status/host-queries.js';
import { ControlError } from './control-error.js';
import { type DryRun, type DryRunInput, type DryRunOptions, dryRun } from './dry-run/dry-run.js';
import type { NodeLocation } from './identify-node.js';
import { type ProvisionOptions, type ProvisionRequest, provision } from './provision.js';
import { type ReprovisionOptions, type ReprovisionResult, reprovision } from './reprovision.js';

export interface ControlOptions extends ProvisionOptions, ReprovisionOptions {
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
   * @param address host and port; empty to use the known address
   * @throws ControlError, or the signal's reason
   */
  reprovision(identity: Identity, address: string, signal: AbortSignal): Promise<ReprovisionResult> {
    const { getHost, operatorRequests } = this.#options;
    const host = getHost(identity);
    if (host?.state === 'RUNNING') {
      throw new ControlError(
        'NOT_NOW',
        'PROVISIONING',
        `${identity} is already in provisioning mode, and a run is in progress`,
      );
    }
    const location = locationOf(identity, address, host);
    // Register first, because the node may be sighted before its reply arrives.
    operatorRequests.expectReturn(identity);
    return reprovision(this.#options, identity, location, signal);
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
}

function locationOf(identity: Identity, address: string, host: HostSummary | undefined): NodeLocation {
  if (address !== '') return { kind: 'GIVEN', address };
  if (host !== undefined && host.address !== '') return { kind: 'KNOWN', node: host };
  const message = `the address of ${identity} is unknown; pass it with --address`;
  throw new ControlError('UNKNOWN_HOST', 'HOST_NOT_FOUND', message);
}
