// The process lifecycle: starts an app, waits for a signal, stops the app and sets the exit code.

import { sleep, systemClock } from '../async/clock.ts';
import { ConfigError } from '../config-error.ts';
import { messageOf } from '../errors.ts';
import { routeLibraryLog } from '../grpc/library-log.ts';
import { AddressError } from '../net/addresses.ts';
import { ListenError } from '../net/listen-error.ts';
import type { Logger, ProcessLogger } from '../telemetry/logger.ts';
import { reloadSignals, stopSignals } from './early-signals.ts';
import { StartError } from './start-error.ts';

/** An application that runs until it is stopped. */
export interface App {
  /** Listen addresses, keyed by listener name. */
  readonly addresses: Readonly<Record<string, string>>;
  /** Resolves if the app finishes by itself. The process then exits. */
  readonly done?: Promise<void>;
  /** Read after the app has stopped. Default 0. */
  readonly exitCode?: number;
  /** Called on a reload signal. Rereads the files that the app does not already poll. */
  reload?(): Promise<void>;
  /** Resolves within the app's own grace period. */
  stop(): Promise<void>;
}

export interface ProcessOptions {
  readonly log: ProcessLogger;
  start(): Promise<App>;
}

/** After a stop signal during startup, how long to wait for startup to finish so that the app can stop cleanly. */
const startGraceMs = 5000;

/**
 * Runs the app until SIGTERM or SIGINT, then stops it and exits. A second signal or an uncaught error exits
 * immediately. The exit code is 0 for a clean stop; 1 for a crash, a failed start or stop, or a second signal; and 2
 * for invalid configuration. A reload signal reopens the log file and reloads the app.
 */
export async function runProcess(options: ProcessOptions, process: NodeJS.Process): Promise<void> {
  const { log } = options;
  routeLibraryLog(log);
  // Node.js prints its own and its libraries' warnings as plain text, which would break a JSON log.
  process.removeAllListeners('warning');
  process.on('warning', ({ name, message }) => log.warn({ event: 'process_warning' }, `${name}: ${message}`));
  const crash = (error: unknown, origin: string): never => {
    log.fatal({ event: 'crashed', err: error, origin }, 'crashed');
    process.exit(1);
  };
  process.on('uncaughtException', crash);
  // Clock timers do not keep the process alive, but starting and stopping may wait for one while no listener is open.
  const keepAlive = setInterval(() => {}, 3_600_000);
  let exitCode = 0;
  try {
    exitCode = await runUntilStopped(options, process);
  } catch (error) {
    const actionable = actionableMessage(error);
    if (actionable === undefined) return crash(error, 'run');
    log.fatal({ event: 'start_failed' }, `cannot start: ${actionable}`);
    if (!log.sharesStderr) process.stderr.write(`cannot start: ${actionable}\n`);
    process.exit(error instanceof ConfigError ? 2 : 1);
  } finally {
    clearInterval(keepAlive);
  }
  process.exit(exitCode);
}

async function runUntilStopped({ log, start }: ProcessOptions, process: NodeJS.Process): Promise<number> {
  const stopRequested = firstSignal(log, process);
  const hung = stopRequested.then(() => sleep(systemClock, startGraceMs));
  const starting = start();
  handleReloads(log, starting, process);
  const app = await Promise.race([starting, hung]);
  if (app === undefined) {
    log.warn(
      { event: 'start_aborted' },
      `exiting: startup did not finish within ${startGraceMs} ms of the stop signal`,
    );
    return 0;
  }
  log.info({ event: 'started', addresses: app.addresses }, 'started');
  const why = await Promise.race([stopRequested, endOf(app)]);
  log.info({ event: 'stopping', why }, 'stopping');
  await app.stop();
  log.info({ event: 'stopped' }, 'stopped');
  return app.exitCode ?? 0;
}

/** Reloads run one at a time, and wait until the app has started. */
function handleReloads(log: ProcessLogger, starting: Promise<App>, process: NodeJS.Process): void {
  let ready = starting.catch(() => undefined);
  const onSignal = (signal: NodeJS.Signals) => {
    log.reopen();
    log.info({ event: 'reload_requested', signal }, `${signal}: reopening the log and reloading credentials`);
    ready = ready.then(async (app) => {
      await app?.reload?.().catch((error: unknown) => {
        log.warn({ event: 'reload_failed' }, `the previous credentials stay in use: ${messageOf(error)}`);
      });
      return app;
    });
  };
  for (const signal of reloadSignals) process.on(signal, onSignal);
}

/** Resolves with the first stop signal and exits on the second. Replaces the handlers from early-signals.ts. */
function firstSignal(log: Logger, process: NodeJS.Process): Promise<string> {
  return new Promise((resolve) => {
    let received = false;
    const onSignal = (signal: NodeJS.Signals) => {
      if (received) {
        log.warn({ event: 'stop_forced', signal }, 'exiting immediately: received a second stop signal');
        process.exit(1);
      }
      received = true;
      resolve(signal);
    };
    for (const signal of stopSignals) {
      const before = process.listeners(signal);
      // Add the new listener first: Node.js drops a pending signal when its last listener is removed.
      process.on(signal, onSignal);
      for (const listener of before) process.off(signal, listener);
    }
  });
}

/** Returns the message of an error that the operator can fix, or undefined for an internal error. */
function actionableMessage(error: unknown): string | undefined {
  const actionable =
    error instanceof ListenError ||
    error instanceof AddressError ||
    error instanceof StartError ||
    error instanceof ConfigError;
  return actionable ? error.message : undefined;
}

function endOf(app: App): Promise<string> {
  return app.done === undefined ? new Promise(() => {}) : app.done.then(() => 'finished');
}
