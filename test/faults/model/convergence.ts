// How a trial must end: once everything is well again, every machine that is there comes up configured and is
// confirmed, and nobody is remembered for longer than need be.

import type { SimulatedNode } from '../simulation/node.js';
import { type ModelRunner, times } from './model-runner.js';

/**
 * The longest that a helper has a node wait, then two more runs that fail for what happened before, with the pauses
 * that follow: milliseconds.
 */
const timeoutMs = 300_000 + 2 * times.backoffMaxMs + 10 * times.intervalMs;

/** By then no hold, pause, lease or confirmation is left: milliseconds. */
const expiryMs = times.backoffMaxMs + 5 * times.intervalMs;

const pollIntervalMs = 5_000;

/** @throws Error with what is not so, and the story of the site */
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
    const isUp = node.phase === 'CONFIGURED';
    const { runId, confirmed } = isUp ? await node.onDisk() : { runId: '', confirmed: false };
    if (!(confirmed && confirmations.some((confirmation) => confirmation.runId === runId)))
      waiting.push(node);
  }
  return waiting;
}

/** Runs that began after so many events, and whose node was not seen to come up. */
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
    const { fleet, confirmations } = overview.status();
    const hosts = Object.entries(fleet.hosts).filter(([, count]) => count > 0);
    for (const [state, count] of hosts)
      problems.push(`${count} hosts are still ${state} (life ${index + 1})`);
    if (confirmations.pending > 0)
      problems.push(`${confirmations.pending} confirmations are still waited for`);
  }
  for (const node of await unconfirmed(runner)) {
    problems.push(`${node.identity} (${node.address}) is ${node.phase} again`);
  }
  return problems;
}
