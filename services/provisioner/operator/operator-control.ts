// The entry point for operator requests: provision, reprovision, restart, shutdown, release, hook output and helper
// dry runs.

import { type Identity, newRunId } from '../../../shared/model/identity.ts';
import { isCallHome } from '../../../shared/model/route.ts';
import type { ReleaseResult } from '../cycle/queue/operator-requests.ts';
import type { Binding } from '../model/binding.ts';
import { ControlError, refuseIfRetired } from '../model/control-error.ts';
import type { EventSink, StopAction } from '../model/event.ts';
import type { NodeRecord, OperatorCall } from '../model/node-record.ts';
import type { HostSummary } from '../monitoring/status/host-queries.ts';
import { sighted } from '../state/records/changes.ts';
import type { NodeRecords } from '../state/records/node-records.ts';
import { callEnded } from '../state/records/record-change.ts';
import { storableText } from '../state/records/storable-text.ts';
import { type DryRun, type DryRunInput, type DryRunOptions, dryRun } from './dry-run/dry-run.ts';
import { fetchHookOutput } from './hook-output.ts';
import type { NodeLocation } from './identify-node.ts';
import { nextBoot } from './next-boot.ts';
import { type ProvisionOptions, type ProvisionRequest, provision } from './provision.ts';
import { locationOf } from './recorded-location.ts';
import {
  type ContactedBoot,
  type StopOptions,
  type StopRequest,
  type StopResult,
  stopNode,
} from './stop-node.ts';

export interface ControlOptions extends ProvisionOptions, StopOptions {
  readonly records: NodeRecords;
  readonly events: EventSink;
  readonly dryRuns: DryRunOptions;
  readonly bindingOf?: (identity: Identity) => Binding | undefined;
  /** Returns the current or last known state of a host, or undefined if it is unknown. */
  readonly getHost: (identity: Identity) => HostSummary | undefined;
}

/** An operator's command for one node. */
export type NodeCommand = Pick<ProvisionRequest, 'identity' | 'by' | 'address'> &
  Pick<StopRequest, 'ifBootId'> & { readonly force?: boolean | undefined };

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
    const { records, hostReader, getHost, bindingOf } = this.#options;
    refuseIfRetired(request.identity, bindingOf?.(request.identity));
    await provision(this.#options, request, signal);
    // The node may never be sighted, and events lack its certificate.
    const host = hostReader.get(request.identity);
    if (host !== undefined) records.update(request.identity, (record) => sighted(record, host.node));
    return getHost(request.identity);
  }

  /**
   * Reprovisions, restarts or shuts down a node, and emits OPERATOR_COMMAND unless the call certainly had no effect.
   *
   * @throws ControlError, or the signal's reason
   */
  async stop(
    action: StopAction,
    { identity, by, address, ifBootId, force }: NodeCommand,
    signal: AbortSignal,
  ): Promise<StopResult> {
    const { records, bindingOf } = this.#options;
    refuseIfRetired(identity, bindingOf?.(identity));
    const location = this.#locate(action, identity, address);
    const runId = newRunId();
    let call: OperatorCall | undefined;
    const beforeCall = ({ address, bootId }: ContactedBoot) => {
      call = { action, by: storableText(by, 255), runId, address, bootId, ...(force && { force }) };
      records.update(identity, () => ({ callInFlight: call }));
      return records.flushBriefly();
    };
    try {
      const result = await stopNode(
        this.#options,
        { action, identity, runId, location, ifBootId, beforeCall },
        signal,
      );
      this.#publish(identity, call, false);
      if (action === 'SHUTDOWN') records.update(identity, () => result.boot);
      if (action === 'RESTART') this.#followRestart(identity, result.boot);
      return result;
    } catch (error) {
      const wasRefused = error instanceof ControlError && error.reason !== 'UNSETTLED';
      if (wasRefused) records.update(identity, (record) => callEnded(record, runId));
      else this.#publish(identity, call, true);
      throw error;
    } finally {
      await records.flushBriefly();
    }
  }

  /** Emits the event for a call that a previous process was making when it stopped, and goes on following a restart. */
  recover({ identity, callInFlight, restarted }: NodeRecord): void {
    this.#publish(identity, callInFlight, true);
    const boot = callInFlight?.action === 'RESTART' ? callInFlight : restarted;
    if (boot !== undefined) this.#followRestart(identity, boot);
  }

  /** Releases a host, at the end of its run if one is in progress. @throws ControlError if the host is unknown */
  release(identity: Identity, by: string): ReleaseResult {
    const released = this.#options.operatorRequests.release(identity, by);
    if (released !== undefined) return released;
    throw new ControlError(
      'UNKNOWN_HOST',
      'HOST_NOT_FOUND',
      `cannot release ${identity}: the host is unknown`,
    );
  }

  /**
   * Emits HOOK_OUTPUT_REQUEST, and returns the output that a managed node has withheld.
   *
   * @throws ControlError, or the signal's reason
   */
  async hookOutput(identity: Identity, by: string, signal: AbortSignal): Promise<string> {
    const { records, events, bindingOf } = this.#options;
    refuseIfRetired(identity, bindingOf?.(identity));
    const record = records.get(identity);
    if (record === undefined || record.address === '')
      throw new ControlError(
        'UNKNOWN_HOST',
        'HOST_NOT_FOUND',
        `cannot contact ${identity}: the node is unknown`,
      );
    events.publish({ type: 'HOOK_OUTPUT_REQUEST', identity, by });
    return await fetchHookOutput(this.#options, record, signal);
  }

  /**
   * Runs the helper and predicts the run's outcome.
   *
   * @throws ControlError, InputError, or the signal's reason
   */
  dryRun(input: DryRunInput, signal: AbortSignal): Promise<DryRun> {
    return dryRun(this.#options.dryRuns, input, signal);
  }

  #publish(identity: Identity, call: OperatorCall | undefined, unsettled: boolean): void {
    if (call !== undefined)
      this.#options.events.publish({ type: 'OPERATOR_COMMAND', identity, ...call, unsettled });
  }

  /** Records the next boot of a node that does not report to discovery. */
  #followRestart(identity: Identity, { address, bootId }: NonNullable<NodeRecord['restarted']>): void {
    const { records } = this.#options;
    const record = records.get(identity);
    if (record === undefined || record.source === 'REPORTED' || isCallHome(address)) return;
    const boot = { address, bootId };
    records.update(identity, () => ({ restarted: boot }));
    const store = (next: ContactedBoot | undefined) =>
      records.update(identity, ({ run }) => ({
        ...(run?.runId === record.run?.runId && next),
        restarted: undefined,
      }));
    // If polling fails, the record keeps the old boot, and the operator sees that the node did not return.
    nextBoot(this.#options, identity, boot).then(store, () => {});
  }

  /** @throws ControlError if a run is in progress or the address is unknown */
  #locate(action: StopAction, identity: Identity, address: string): NodeLocation {
    const { hostReader, records } = this.#options;
    if (hostReader.get(identity)?.state === 'RUNNING') {
      const problem =
        action === 'REPROVISION'
          ? 'is already in provisioning mode, and a run is in progress'
          : 'has a run in progress; retry when it has ended';
      throw new ControlError('NOT_NOW', 'PROVISIONING', `${identity} ${problem}`);
    }
    const location = locationOf(records.get(identity), address);
    if (location !== undefined) return location;
    const message = `the address of ${identity} is unknown; pass it with --address`;
    throw new ControlError('UNKNOWN_HOST', 'HOST_NOT_FOUND', message);
  }
}
