// Runs the demo from start to cleanup, for both `slipway demo` and `npm run demo`.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { LmdbLoadError, loadLmdb } from '../../services/provisioner/offline/lmdb.ts';
import { messageOf } from '../../shared/errors.ts';
import { expandHome } from '../../shared/files/home.ts';
import { count } from '../../shared/text.ts';
import { projectRoot } from '../files/project-root.ts';
import { followDemo, prepareDemo } from './demo.ts';
import type { Stack } from './launch/stack.ts';
import { type DemoCommand, nextStepLines } from './next-steps.ts';
import { type DemoOptions, usesProfiles } from './options.ts';
import { demoFiles } from './profiles.ts';
import type { RehearsalOptions } from './rehearsal/inputs.ts';
import { startSite } from './site.ts';
import { summaryLines } from './summary.ts';

/** The part in which the standard demo and a rehearsal differ. */
interface Scenario {
  /** Describes the nodes, such as "25 nodes". */
  readonly nodes: string;
  prepare(directory: string): Promise<Stack>;
  /** Starts the stack, and resolves to true if the demo has succeeded. */
  run(stack: Stack, stop: AbortSignal): Promise<boolean>;
}

/**
 * Runs the demo in this process, using its standard streams and signals.
 *
 * @param command how the user started it, for the suggestions at the end
 * @returns the exit code: 0 if every node was confirmed or the standard demo's dashboard was stopped, 1 if not, 2 for invalid arguments
 */
export async function runDemo(options: DemoOptions, command: DemoCommand): Promise<0 | 1 | 2> {
  if (!canOpenEventLog()) return 1;
  const scenario = options.rehearsal
    ? await rehearsalOf(options, options.rehearsal)
    : standardDemo(options, command);
  if (typeof scenario === 'number') return scenario;
  let stack: Stack | undefined;
  const stop = stopOnSignals(() => stack?.killAll());
  const directory = mkdtempSync(join(tmpdir(), 'slipway-demo-'));
  let succeeded = false;
  try {
    stack = await scenario.prepare(directory);
    printLine(
      `starting discovery, the provisioner and ${scenario.nodes}; logs and state are in ${directory}`,
    );
    succeeded = await scenario.run(stack, stop);
    if (options.keep && !stop.aborted) await keepRunning(stack, stop);
  } catch (error) {
    if (!stop.aborted) process.stderr.write(`${messageOf(error)}\n`);
  } finally {
    await stack?.endAll();
  }
  if (succeeded) {
    rmSync(directory, { recursive: true, force: true });
    return 0;
  }
  printLine(`the service logs and node files were kept in ${directory}`);
  return 1;
}

/** Prints the reason if the provisioner could not start on this host. */
function canOpenEventLog(): boolean {
  try {
    loadLmdb();
    return true;
  } catch (error) {
    if (!(error instanceof LmdbLoadError)) throw error;
    process.stderr.write(`${error.message}\n`);
    return false;
  }
}

function standardDemo(options: DemoOptions, command: DemoCommand): Scenario {
  const { nodes, ui } = options;
  return {
    nodes: `${nodes} nodes`,
    prepare: (directory) => prepareDemo(options, directory),
    run: async (stack, stop) => {
      await startSite(stack, usesProfiles(options) ? { files: demoFiles } : undefined, stop);
      if (ui !== undefined) {
        await (await import('./dashboard.ts')).showDashboard(stack, { ...options, ui }, stop);
        return true;
      }
      // Each node syncs its new key to disk, so the last node of a large swarm can take minutes to boot.
      await stack.start('mock-node', { signal: stop, untilReady: false });
      const result = await followDemo(stack, nodes, process.stdout, stop);
      for (const line of summaryLines(result, readFileSync(stack.logFile('provisioner'), 'utf8')))
        printLine(line);
      if (result.progress.confirmed !== nodes) return false;
      if (stop.aborted) return true;
      await showSampleNode(stack, stop);
      printLine(['', ...nextStepLines(command, projectRoot(), process.cwd())].join('\n'));
      return true;
    },
  };
}

/** A failure only prints a warning, because the exit code states whether the nodes were confirmed. */
async function showSampleNode(stack: Stack, stop: AbortSignal): Promise<void> {
  const { readSampleNode, sampleNodeLines } = await import('./sample-node.ts');
  try {
    printLine(['', ...sampleNodeLines(await readSampleNode(stack, stop))].join('\n'));
  } catch (error) {
    if (!stop.aborted) process.stderr.write(`warning: cannot show a node's steps: ${messageOf(error)}\n`);
  }
}

/** @returns the scenario, or the exit code after printing why the profiles cannot be rehearsed */
async function rehearsalOf({ ui }: DemoOptions, options: RehearsalOptions): Promise<Scenario | 1 | 2> {
  const { loadRehearsal, rehearse } = await import('./rehearse.ts');
  const { prepareSite } = await import('./rehearsal/site.ts');
  const path = resolve(expandHome(options.profiles));
  const rehearsal = await loadRehearsal(path, options);
  if (typeof rehearsal === 'number') return rehearsal;
  return {
    nodes: count(rehearsal.nodes.length, 'managed node'),
    prepare: (directory) => prepareSite(rehearsal, directory),
    run: (stack, stop) => rehearse(stack, rehearsal, path, ui, stop),
  };
}

/** The first signal stops the services gracefully; the second kills them. */
function stopOnSignals(killServices: () => void): AbortSignal {
  const stop = new AbortController();
  const onSignal = () => {
    if (stop.signal.aborted) killServices();
    stop.abort();
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, onSignal);
  // Stop if the reader of standard output has exited.
  process.stdout.on('error', () => stop.abort());
  return stop.signal;
}

async function keepRunning({ ports, trust }: Stack, stop: AbortSignal): Promise<void> {
  printLine('services are running until Ctrl-C:');
  printLine(
    `  discovery     127.0.0.1:${ports.consumers}, metrics http://127.0.0.1:${ports.discoveryMonitor}/metrics`,
  );
  printLine(
    `  provisioner   127.0.0.1:${ports.provisioner}, metrics http://127.0.0.1:${ports.provisionerMonitor}/metrics`,
  );
  if (trust !== undefined)
    printLine(`  certificates  ${trust.certificates} (connect with operator.pem and operator-key.pem)`);
  await new Promise<void>((resolve) => stop.addEventListener('abort', () => resolve(), { once: true }));
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`);
}
