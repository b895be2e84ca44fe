// Builds the facts that the helper receives: those of the machine, the labels, and the files in facts_dir.

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import {
  describeMissingFacts,
  missingFactsKey,
  uncollectedFacts,
} from '../../../shared/model/missing-facts.ts';
import { modulePath } from '../../../shared/process/module-path.ts';
import { type FactMap, mergeFacts, parseFacts, readCustomFacts, stringifyFacts } from './custom-facts.ts';
import { nodeLibraryPath } from './library-path.ts';
import { killGroup } from './process-group.ts';

export interface FactsSettings {
  readonly labels: Readonly<Record<string, string>>;
  readonly facts_dir?: string | undefined;
}

/** Half of the provisioner's default rpc_timeout. */
const collectTimeoutMs = 5_000;

/** Returns the facts as a JSON object. Never rejects: a fact that cannot be read is listed in `missing_facts`. */
export async function readFactsJson(
  settings: FactsSettings,
  warn: (message: string) => void,
  onCollectorFailed: (message: string) => void = warn,
  timeoutMs: number = collectTimeoutMs,
): Promise<string> {
  const command = [process.execPath, modulePath(import.meta.url, './collect-facts')] as const;
  const facts = await collectFacts(command, timeoutMs, onCollectorFailed);
  const collected: unknown = JSON.parse(stringifyFacts(facts));
  facts.set('labels', new Map(Object.entries(settings.labels)));
  if (settings.facts_dir !== undefined) mergeFacts(facts, readCustomFacts(settings.facts_dir, warn));
  const missing = uncollectedFacts(collected, JSON.parse(stringifyFacts(facts)));
  if (missing.length > 0) {
    warn(describeMissingFacts(missing));
    facts.getOrInsert(missingFactsKey, missing);
  }
  return stringifyFacts(facts);
}

/**
 * Runs a collector that prints one JSON object per line, and merges the lines that arrive in time. It is a
 * separate process because a command or a read of a device can block, and a timer could not interrupt it.
 */
export function collectFacts(
  [program, ...args]: readonly [string, ...string[]],
  timeoutMs: number,
  warn: (message: string) => void,
): Promise<FactMap> {
  const facts: FactMap = new Map();
  return new Promise((resolve) => {
    const env = { ...process.env, LD_LIBRARY_PATH: nodeLibraryPath };
    const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'ignore'], detached: true });
    const finish = (problem?: string) => {
      clearTimeout(timer);
      child.removeAllListeners('close');
      child.stdout?.destroy();
      if (problem !== undefined) warn(`some facts are omitted: the collector ${problem}`);
      resolve(facts);
    };
    const timer = setTimeout(() => {
      killGroup(child.pid, 'SIGKILL');
      finish(`did not finish within ${timeoutMs} ms`);
    }, timeoutMs);
    child.on('error', (error) => finish(`could not be started: ${error.message}`));
    child.on('close', (code, signal) => finish(code === 0 ? undefined : `ended with ${code ?? signal}`));
    // There is no stream if the process has run out of file descriptors.
    if (!child.stdout) return;
    createInterface({ input: child.stdout }).on('line', (line) => {
      try {
        mergeFacts(facts, parseFacts(line));
      } catch {
        // The last line is incomplete if the collector was killed.
      }
    });
  });
}
