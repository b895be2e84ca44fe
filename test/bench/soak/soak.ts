// Runs the soak test: both services, event subscribers, node churn and periodic sampling.

import { ok as assert } from 'node:assert';
import { setMaxListeners } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ServiceEndedError } from '../../../cli/demo/launch/service-process.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { mintToken } from '../../../cli/demo/launch/trust.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { prepareInitStack, webProfile } from '../../support/e2e/init-stack.ts';
import { arrivals } from './fleet/arrivals.ts';
import { Rack } from './fleet/rack.ts';
import { Subscribers } from './fleet/subscribers.ts';
import type { Plan } from './plan.ts';
import { collect } from './samples/collect.ts';
import type { Sample } from './samples/sample.ts';
import { sampling } from './samples/sampling.ts';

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
  const stack = await prepareInitStack({
    directory,
    nodes: plan.nodesPerRack,
    // One node in five goes to the helper.
    profiles: [{ ...webProfile, match: { identity: 'rack-*-????[0-7]-*.soak.local' } }],
    ...settingsOf(plan),
  });
  await allowRebinding(stack);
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

/** A node that loses its disk also loses its node key, and would otherwise wait for an operator's approval. */
async function allowRebinding({ trust }: Stack): Promise<void> {
  assert(trust);
  await writeFile(
    trust.provisioningToken,
    await mintToken(trust, { isRebindable: true, identities: ['*.soak.local'] }),
  );
}

function settingsOf(plan: Plan) {
  const ms = (value: number) => `${value}ms`;
  // Hours of per-node log lines would fill the disk.
  const both = { loglevel: 'error', interval: ms(plan.intervalMs) };
  return {
    discovery: {
      ...both,
      check_in_interval: ms(plan.intervalMs),
      event_ring: plan.eventRing,
      provisioned_retention: ms(plan.provisionedRetentionMs),
    },
    provisioner: {
      ...both,
      hold: ms(plan.holdMs),
      backoff_max: ms(plan.backoffMaxMs),
      // One process simulates many nodes on a shared core, so Identify can be slow.
      identify_timeout: '10s',
      confirm_timeout: ms(plan.provisionedRetentionMs),
      events: { max_count: plan.maxEvents },
    },
  };
}
