// Calls nodes outside a run: checks that a boot is still alive, and polls for confirmations.

import { backoffMs } from '../../../../shared/async/backoff.ts';
import { sleep } from '../../../../shared/async/clock.ts';
import type { Secret } from '../../../../shared/trust/secret.ts';
import {
  type Dial,
  type NodeAddress,
  type NodeAgent,
  NodeCallError,
  type RunStatus,
} from '../../model/node-agent.ts';
import type { SightedNode } from '../../model/node-event.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { PendingConfirmation, PollConfirmation } from '../confirmations.ts';
import { awaitsStream } from './retry/retry-policy.ts';
import { getRunStatus } from './retry/run-status.ts';
import { Session } from './session.ts';

export interface ProbeOptions {
  readonly dial: Dial;
  readonly identifyTimeoutMs: number;
}

/**
 * Returns a function that checks whether a node still answers at its address with the same certificate and
 * boot ID. The function never rejects.
 */
export function createIncumbentCheck({
  dial,
  identifyTimeoutMs,
}: ProbeOptions): (node: SightedNode) => Promise<boolean> {
  return async (node) => {
    const limits = { timeoutMs: identifyTimeoutMs, signal: new AbortController().signal };
    const isAlive = (agent: NodeAgent) =>
      agent.identify(limits).then(
        (found) => found.identity === node.identity && found.bootId === node.bootId,
        (error: unknown) => error instanceof NodeCallError && awaitsStream(error.failure),
      );
    return (await withNode(dial, node, isAlive)) ?? false;
  };
}

export interface ConfirmationPollerOptions extends ProbeOptions, Pick<Runtime, 'clock' | 'random'> {
  readonly rpcTimeoutMs: number;
  readonly tokens: () => readonly Secret[];
  /** Maximum number of concurrent polls. Further polls wait for their next round. Default 64. */
  readonly concurrency?: number;
}

/** Nodes need time to start, and the backoff limits calls to those that never do. */
const pollBackoff = { initialMs: 1_000, maxMs: 10_000 };

/**
 * Returns a function that polls a node until it has left provisioning mode and reports that it started with
 * the run's configuration.
 */
export function createConfirmationPoller(options: ConfirmationPollerOptions): PollConfirmation {
  const { dial, clock, random, concurrency = 64 } = options;
  let activePolls = 0;
  const pollOnce: PollConfirmation = async (pending, fence, signal) => {
    activePolls += 1;
    try {
      // After the restart, the node has a new boot and a new certificate.
      const node = { ...pending.node, anyBoot: true };
      return await withNode(dial, node, (agent) => confirmedStatus(agent, pending, fence, signal, options));
    } finally {
      activePolls -= 1;
    }
  };
  return async (pending, fence, signal) => {
    for (let round = 1; !signal.aborted; round += 1) {
      const waited = await sleep(clock, backoffMs(round, pollBackoff, random), signal).then(
        () => true,
        () => false,
      );
      if (!waited || activePolls >= concurrency) continue;
      const status = await pollOnce(pending, fence, signal);
      if (status !== undefined) return status;
    }
    return undefined;
  };
}

/** Returns undefined unless the node has started with the run's configuration. */
async function confirmedStatus(
  agent: NodeAgent,
  { node, runId, configurationDigest }: PendingConfirmation,
  fence: bigint,
  signal: AbortSignal,
  { identifyTimeoutMs, rpcTimeoutMs, tokens }: ConfirmationPollerOptions,
): Promise<RunStatus | undefined> {
  const found = await agent.identify({ timeoutMs: identifyTimeoutMs, signal });
  if (found.identity !== node.identity || found.provisioning) return undefined;
  const session = new Session(runId, fence, tokens());
  const status = await getRunStatus(agent, session, found, { timeoutMs: rpcTimeoutMs, signal });
  const hasDigest = configurationDigest === '' || status.configurationDigest === configurationDigest;
  return status.stage === 'CONFIRMED' && hasDigest ? status : undefined;
}

/**
 * Runs `call` on a temporary connection. Returns undefined on any failure, which callers treat as no answer.
 */
async function withNode<T>(
  dial: Dial,
  node: NodeAddress,
  call: (agent: NodeAgent) => Promise<T>,
): Promise<T | undefined> {
  let agent: NodeAgent | undefined;
  try {
    agent = dial(node);
    return await call(agent);
  } catch {
    return undefined;
  } finally {
    agent?.close();
  }
}
