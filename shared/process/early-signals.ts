// Exits cleanly on a stop signal that arrives while modules are loading, which can take most of a second. This
// file has no imports, so that it can run first.

/** The signals that request a shutdown. */
export const stopSignals = ['SIGTERM', 'SIGINT'] as const;

/**
 * Makes a stop signal exit with code 0 until `runProcess` installs its own handlers. Call it before importing the
 * rest of the program.
 */
export function exitOnSignals(process: NodeJS.Process): void {
  for (const signal of stopSignals) process.once(signal, () => process.exit(0));
}
