// Delivers a node's reports to discovery, with injected loss, duplication and delay.

import { status } from '@grpc/grpc-js';
import { type Clock, sleep } from '../../../shared/async/clock.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { SimulatedDiscovery } from './discovery.ts';
import { type CallFaults, type Faults, never } from './faults.ts';

export interface ReportingOptions {
  readonly clock: Clock;
  readonly faults: Faults;
  /** Returns the running discovery service, or undefined while it is down. */
  readonly discovery: () => SimulatedDiscovery | undefined;
}

type ReportArgs = Parameters<SimulatedDiscovery['report']>;

/** The node's deadline for a report. */
const timeoutMs = 5_000;

/**
 * Makes one attempt.
 *
 * @returns milliseconds until the next report
 * @throws RpcError
 */
export function sendReport(
  options: ReportingOptions,
  identity: string,
  ...args: ReportArgs
): Promise<number> {
  return new Promise((resolve, reject) => {
    const onTimeout = () => reject(new RpcError(status.DEADLINE_EXCEEDED, 'Deadline exceeded'));
    const timer = options.clock.setTimer(timeoutMs, onTimeout);
    deliver(options, options.faults.take(identity, 'Report'), args)
      .then(resolve, reject)
      .finally(() => timer.cancel());
  });
}

async function deliver(
  { clock, discovery }: ReportingOptions,
  faults: CallFaults,
  args: ReportArgs,
): Promise<number> {
  await faults.runActions('ARRIVES');
  if (faults.delayMs > 0) await sleep(clock, faults.delayMs);
  if (faults.has('HANG')) return await never();
  if (faults.has('LOSE_REQUEST')) throw dropped();
  const service = discovery();
  if (service === undefined) {
    throw new RpcError(status.UNAVAILABLE, 'No connection established', { neverConnected: true });
  }
  if (faults.has('DUPLICATE')) await service.report(...args);
  const nextReportMs = await service.report(...args);
  await faults.runActions('DONE');
  if (faults.has('LOSE_REPLY')) throw dropped();
  if (faults.has('HANG_AFTER')) return await never();
  await faults.runActions('ANSWERED');
  return nextReportMs;
}

function dropped(): RpcError {
  return new RpcError(status.UNAVAILABLE, 'Connection dropped');
}
