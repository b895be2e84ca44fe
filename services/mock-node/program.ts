// Runs the mock node as a process: parses the command line, then runs until a signal arrives or all nodes
// have shut down.

import { hostname } from 'node:os';
import { warnIfFileLimitLow } from '../../shared/process/nofile.ts';
import { runProcess } from '../../shared/process/run-process.ts';
import { createLogger } from '../../shared/telemetry/logger.ts';
import { productVersion } from '../../shared/telemetry/version.ts';
import { createApp } from './app.ts';
import { FlagError, type MockNodeConfig, parseFlags, warningsOf } from './config.ts';
import { usage } from './flags.ts';

/** Runs the nodes, or prints the usage for `--help`. Exits with code 2 if a flag is invalid. */
export async function runMockNode(process: NodeJS.Process): Promise<void> {
  const config = readConfig(process);
  if (config === undefined) {
    process.stdout.write(usage);
    return;
  }
  const log = createLogger({
    service: 'mock-node',
    site: 'default',
    level: config.logLevel,
    logfile: 'stdout',
  });
  log.info({ event: 'starting', version: productVersion(), node: process.version }, 'starting');
  for (const warning of warningsOf(config)) log.warn({ event: 'config_warning' }, warning);
  if (config.addressing === 'PORTS') warnIfFileLimitLow(2 * config.identities.length + 100, log);
  await runProcess({ log, start: () => createApp(config, log) }, process);
}

function readConfig(process: NodeJS.Process): MockNodeConfig | undefined {
  try {
    return parseFlags(process.argv.slice(2), hostname());
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    process.stderr.write(`${error.message}\nRun with --help for usage.\n`);
    process.exit(2);
  }
}
