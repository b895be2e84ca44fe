// Formats the demo's final summary, with an example of each failure reason from the provisioner's log.

import { printable } from '../../shared/telemetry/printable.ts';
import { summariseLines } from '../presentation/text/multiline.ts';
import type { Progress } from './progress.ts';

export interface DemoResult {
  readonly nodes: number;
  readonly progress: Progress;
  readonly seconds: number;
  /** Why the demo ended early, if it did. */
  readonly endedEarly: 'INTERRUPTED' | 'STUCK' | undefined;
}

const maxReasons = 5;

/** @param log the provisioner's log, as JSON lines */
export function summaryLines({ nodes, progress, seconds, endedEarly }: DemoResult, log: string): string[] {
  const { confirmed, bound, failedRuns, missed, shutDown, deferredRuns, reasons } = progress;
  const lines = [`${confirmed} of ${nodes} nodes confirmed in ${seconds.toFixed(1)} s`];
  if (endedEarly === 'INTERRUPTED') lines.push('interrupted');
  if (endedEarly === 'STUCK') lines.push('stopped: no progress for a minute');
  if (bound > 0) lines.push(`${bound} of ${nodes} names bound to node keys, with one use of the token each`);
  if (missed > 0) lines.push(`${missed} were provisioned but did not confirm in time`);
  if (shutDown > 0) lines.push(`${shutDown} were shut down by the helper`);
  if (deferredRuns > 0) lines.push(`${deferredRuns} runs were deferred by the helper or the node`);
  if (failedRuns === 0) return lines;
  lines.push(`${failedRuns} runs failed:`);
  const examples = failureExamples(log);
  const byCount = [...reasons].sort(([, a], [, b]) => b - a);
  for (const [reason, count] of byCount.slice(0, maxReasons)) {
    const example = examples.get(reason);
    lines.push(`  ${count} × ${reason}${example === undefined ? '' : `, latest: ${example}`}`);
  }
  if (byCount.length > maxReasons) lines.push(`  and ${byCount.length - maxReasons} more reasons`);
  return lines;
}

/** Returns the node and message of the latest failed run for each reason. */
function failureExamples(log: string): Map<string, string> {
  const examples = new Map<string, string>();
  for (const line of log.split('\n')) {
    const { outcome, reason, identity, message } = parseLine(line);
    if (outcome !== 'FAILED') continue;
    examples.set(String(reason), `${printable(String(identity))}: ${summariseLines(String(message))}`);
  }
  return examples;
}

/** Ignores invalid JSON: the last line is incomplete if the process was killed. */
function parseLine(line: string): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(line);
  } catch {
    return {};
  }
}
