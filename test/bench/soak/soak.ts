// Runs the soak test: both services, event subscribers, node churn and periodic sampling.

import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import { ServiceEndedError } from '../../../cli/launch/service-process.js';
import { Stack } from '../../../cli/launch/stack.js';
import { systemClock } from '../../../shared/async/clock.js';
import { helperSettings } from '../fleet/helper.js';
import { arrivals } from './fleet/arrivals.js';
import { Rack } from './fleet/rack.js';
import { Subscribers } from './fleet/subscribers.js';
import type { Plan } from './plan.js';
import { collect } from './samples/collect.js';
import type { Sample } from './samples/sample.js';
import { sampling } from './samples/sampling.js';

export interface SoakPaths {
  /** Directory for configuration, logs and the event log. */
  readonly directory: string;
  /** Directory for the nodes' disks, on tmpfs if available. */
  readonly nodeDisks: string;
  /** Output file for samples. */
  readonly file: string;
}

/**
 * Runs for the planned duration. The caller must kill the services and subscribers afterwards.
 *
 * @param signal stops the test early
 * @throws ServiceEndedError if a process exits unexpectedly, or the signal's reason
 */
export async function soak(
  plan: Plan,
  { directory, nodeDisks, file }: SoakPaths,
  onSample: (sample: Sample) => void,
  signal: AbortSignal,
): Promise<void> {
  const stack = await Stack.prepare({
    directory,
    nodes: plan.nodesPerRack,
    ...helperSettings('exec-sh'),
    tls: 'required',
    ...settingsOf(plan),
  });
  const { pid: discovery } = await stack.start('discovery', { signal });
  const { pid: provisioner } = await stack.start('provisioner', { signal });
  const subscribers = await Subscribers.start(stack);
  const stop = new AbortController();
  const until = AbortSignal.any([signal, stop.signal]);
  // Every rack adds an abort listener at the start, while it waits to arrive.
  setMaxListeners(0, until);
  const open = (number: number) =>
    new Rack({
      ...{ stack, number, nodes: plan.nodesPerRack, spanMs: plan.spanMs },
      directory: join(nodeDisks, `rack-${number}`),
    });
  const churn = arrivals(plan, open, systemClock, until);
  const sampler = sampling(
    {
      ...plan,
      collect: () => {
        if (stack.exitedService !== undefined) throw new ServiceEndedError(stack.exitedService);
        return collect(stack, { discovery, provisioner });
      },
      subscriberStats: () => subscribers.stats(),
      file,
      clock: systemClock,
    },
    onSample,
    until,
  );
  try {
    // The churn outlasts the sampling, so it settles first only if it fails.
    await Promise.race([sampler, churn.then(() => sampler)]);
  } finally {
    stop.abort();
    await Promise.allSettled([churn, sampler]);
  }
}

function settingsOf(plan: Plan) {
  const ms = (value: number) => `${value}ms`;
  // Hours of per-node log lines would fill the disk.
  const both = { loglevel: 'error', interval: ms(plan.intervalMs) };
  return {
    discovery: {
      ...both,
      event_ring: plan.eventRing,
      provisioned_retention: ms(plan.provisionedRetentionMs),
    },
    provisioner: {
      ...both,
      ...helperSettings('exec-sh'),
      hold: ms(plan.holdMs),
      backoff_max: ms(plan.backoffMaxMs),
      // One process simulates many nodes on a shared core, so Identify can be slow.
      identify_timeout: '10s',
      events: { max_count: plan.maxEvents },
    },
  };
}
