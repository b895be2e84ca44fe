// Keeps the library path that the package's launcher sets for Node.js away from all other programs.

/** The launcher puts the directory with its copy of libatomic before the machine's own entries. */
const launcherEntry = /^[^:]*\/lib\/slipway-agent(?::|$)/;

/** The LD_LIBRARY_PATH with which this process started. Another process of the same Node.js needs it too. */
export const nodeLibraryPath: string | undefined = process.env.LD_LIBRARY_PATH;

/** Restores LD_LIBRARY_PATH to its value before the launcher. Call it before the first child process starts. */
export function restoreLibraryPath(env: NodeJS.ProcessEnv): void {
  const original = env.LD_LIBRARY_PATH?.replace(launcherEntry, '');
  if (original) env.LD_LIBRARY_PATH = original;
  else delete env.LD_LIBRARY_PATH;
}
