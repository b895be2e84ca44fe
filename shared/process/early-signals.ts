// Handles signals that arrive while modules are loading, which can take most of a second. This file has no
// imports, so that it can run first.

/** The signals that request a shutdown. */
export const stopSignals = ['SIGTERM', 'SIGINT'] as const;

/** The signals that request a reload. Log rotation sends any of them, depending on the daemon it was written for. */
export const reloadSignals = ['SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;

/** Without a listener, SIGUSR1 opens Node's debugger, which gives any local user control of the process. */
export function disableDebuggerSignal(process: NodeJS.Process): void {
  process.on('SIGUSR1', () => {});
}

/** Keeps the reload signals from ending the process or opening the debugger. */
export function ignoreReloadSignals(process: NodeJS.Process): void {
  for (const signal of reloadSignals) process.on(signal, () => {});
}

/**
 * Makes a stop signal exit with code 0 until `runProcess` installs its own handlers, and ignores reload signals.
 * Call it before importing the rest of the program.
 */
export function exitOnSignals(process: NodeJS.Process): void {
  for (const signal of stopSignals) process.once(signal, () => process.exit(0));
  ignoreReloadSignals(process);
}
