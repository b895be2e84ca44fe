// The final check of a test case: once faults stop, every live machine is confirmed and all per-host state expires.

import type { SimulatedNode } from '../simulation/node.ts';
import { type ModelRunner, times } from './model-runner.ts';

/** The longest helper deferral, plus the backoff of two runs that fail because of earlier faults, plus a margin. */
const timeoutMs = 300_000 + 2 * times.backoffMaxMs + 10 * times.intervalMs;

/** After this time, every hold, backoff, lease and pending confirmation has expired. */
const expiryMs = times.backoffMaxMs + 5 * times.intervalMs;

const pollIntervalMs = 5_000;

/** @throws Error with the problems and the event history */
export async function assertConverges(runner: ModelRunner): Promise<void> {
  await runner.stopFaults();
  const { simulation, checker } = runner;
  const before = simulation.history.events.length;
  for (let passed = 0; ; passed += pollIntervalMs) {
    const waiting = await unconfirmed(runner);
    if (waiting.length === 0) break;
    if (passed >= timeoutMs) {
      checker.failIfAny(
        waiting.map((node) => `${node.identity} (${node.address}) is ${node.phase}, not confirmed`),
      );
    }
    await simulation.advance(pollIntervalMs);
  }
  await simulation.advance(expiryMs);
  await checker.check();
  checker.failIfAny([...(await leftovers(runner)), ...missedSince(runner, before)]);
}

async function unconfirmed({ live, simulation }: ModelRunner): Promise<SimulatedNode[]> {
  const waiting: SimulatedNode[] = [];
  for (const node of live) {
    const { confirmations } = simulation.history.of(node.identity);
    const isConfirmed = (runId = '') => confirmations.some((confirmation) => confirmation.runId === runId);
    const isUp = node.phase === 'CONFIGURED';
    const { runId = '', confirmed } = isUp ? await node.onDisk() : { runId: '', confirmed: false };
    // A report of an older run never overrides the confirmation of another machine that has used the name since.
    const clones = simulation.nodes.filter((other) => other !== node && other.identity === node.identity);
    const disks = await Promise.all(clones.map((other) => other.onDisk()));
    const isOvertaken = disks.some((disk) => (disk.runId ?? '') > runId && isConfirmed(disk.runId));
    if (!(confirmed && (isConfirmed(runId) || isOvertaken))) waiting.push(node);
  }
  return waiting;
}

/** Reports missed confirmations of runs that started after the first `before` events. */
function missedSince({ simulation }: ModelRunner, before: number): string[] {
  const events = simulation.history.events.slice(before);
  const began = new Set(events.flatMap((event) => (event.type === 'RUN_STARTED' ? [event.runId] : [])));
  return events.flatMap((event) =>
    event.type === 'CONFIRMATION_MISSED' && began.has(event.runId)
      ? [`${event.identity}: ${event.runId} is not confirmed`]
      : [],
  );
}

async function leftovers(runner: ModelRunner): Promise<string[]> {
  const { simulation } = runner;
  const problems: string[] = [];
  for (const [index, { proc, overview }] of simulation.provisioners.entries()) {
    if (proc.hasExited) continue;
    const { scheduler, confirmations } = overview.status();
    const hosts = Object.entries(scheduler.hosts).filter(([, count]) => count > 0);
    for (const [state, count] of hosts)
      problems.push(`${count} hosts are still ${state} (instance ${index + 1})`);
    if (confirmations.pending > 0) problems.push(`${confirmations.pending} confirmations are still pending`);
  }
  for (const node of await unconfirmed(runner)) {
    problems.push(`${node.identity} (${node.address}) is ${node.phase} again`);
  }
  return problems;
}
