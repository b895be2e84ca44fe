// The startup sequence that services share: parse the command line, load the configuration, open the log, run the
// app.

import type { ConfigSource, Loaded } from '../config/load.ts';
import { withVariableOrigins } from '../config/origin.ts';
import { ConfigError } from '../config-error.ts';
import { messageOf } from '../errors.ts';
import { createLogger, type Logger, type LoggerOptions, type ProcessLogger } from '../telemetry/logger.ts';
import { productVersion } from '../telemetry/version.ts';
import { useGroups } from '../tls/groups.ts';
import { parseCommand } from './arguments.ts';
import { limitHeapGrowth } from './heap.ts';
import { warnIfFileLimitLow } from './nofile.ts';
import { type App, runProcess } from './run-process.ts';

/** The settings that apply to the whole process. */
interface ProcessConfig {
  readonly logfile: string;
  readonly tls?: { readonly groups: readonly string[] };
}

export interface Service<Config> {
  /** For example `discovery`. It also names the default configuration file. */
  readonly name: string;
  /** @throws ConfigError */
  load(source: ConfigSource): Loaded<Config>;
  logging(config: Config): LoggerOptions;
  /** Estimates the file descriptors needed. A lower limit causes a warning. */
  nofile?(config: Config): number;
  /**
   * Starts the service.
   *
   * @throws ListenError or StartError for a problem that the operator can fix; shown without a stack, exit code 1
   * @throws ConfigError exit code 2
   */
  start(config: Config, log: Logger): Promise<App>;
}

/**
 * Runs a service until a stop signal arrives, then exits. The exit code is 0 for a clean stop, 1 for a crash or
 * a failed start or stop, and 2 for an invalid configuration or command line.
 */
export async function runService<Config extends ProcessConfig>(
  service: Service<Config>,
  process: NodeJS.Process,
): Promise<void> {
  const command = parseCommand(service.name, process.argv.slice(2));
  switch (command.kind) {
    case 'print':
      process.stdout.write(`${command.text}\n`);
      return;
    case 'invalid':
      process.stderr.write(`${service.name}: ${command.text} (see --help)\n`);
      process.exit(2);
      break;
    case 'run': {
      limitHeapGrowth();
      const { config, warnings } = loadOrExit(service, command.config, process);
      const log = loggerOrExit(service.logging(config), process);
      log.info({ event: 'starting', version: productVersion(), node: process.version }, 'starting');
      for (const warning of warnings) log.warn({ event: 'config_warning' }, warning);
      useGroups(config.tls?.groups ?? []);
      if (service.nofile !== undefined) warnIfFileLimitLow(service.nofile(config), log);
      const start = () => withVariableOrigins(process.env, () => service.start(config, log));
      await runProcess({ log, start }, process);
    }
  }
}

function loadOrExit<Config>(service: Service<Config>, file: string | undefined, process: NodeJS.Process) {
  try {
    return service.load({ file, env: process.env });
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    process.stderr.write(`${service.name}: ${error.message}\n`);
    process.exit(2);
  }
}

function loggerOrExit(options: LoggerOptions, process: NodeJS.Process): ProcessLogger {
  try {
    return createLogger(options);
  } catch (error) {
    const why = messageOf(error);
    process.stderr.write(`${options.service}: logfile: cannot be opened: ${why}\n`);
    process.exit(2);
  }
}
