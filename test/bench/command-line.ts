// Command-line error handling shared by the benchmarks and the soak test.

/** Invalid command line. The message has one line per problem. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/**
 * Parses the process's arguments. Exits with 0 after printing help, or with 2 on a usage error.
 *
 * @param parse returns undefined for --help; throws UsageError
 */
export function optionsOrExit<T>(parse: (args: readonly string[]) => T | undefined, usage: string): T {
  try {
    const parsed = parse(process.argv.slice(2));
    if (parsed !== undefined) return parsed;
    process.stdout.write(usage);
    process.exit(0);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`${error.message}\nRun with --help for usage.\n`);
    process.exit(2);
  }
}

/** Shortens a `parseArgs` error to one line. Its advice on dashes and quotes does not apply to these programs. */
export function usageErrorOf(error: unknown): UsageError {
  const message = error instanceof Error ? error.message : String(error);
  const ambiguous = /^Option '(--[^\s']+)' argument is ambiguous/.exec(message);
  if (ambiguous !== null)
    return new UsageError(`${ambiguous[1]}: expected a value that does not begin with a dash`);
  return new UsageError(message.split(/\.\s/, 1)[0] ?? message);
}
