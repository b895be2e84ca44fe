// Exit codes, and the errors that map to them.

/** Exit codes, the same for every command. */
export const exitCodes = {
  done: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  unreachable: 4,
  notAllowed: 5,
  /** The operation needs another call. */
  unfinished: 6,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** An expected failure. The message gives the cause and the next step. The default exit code is 1. */
export class CommandError extends Error {
  override readonly name: string = 'CommandError';
  readonly exitCode: ExitCode;

  constructor(message: string, options: ErrorOptions & { readonly exitCode?: ExitCode } = {}) {
    super(message, options);
    this.exitCode = options.exitCode ?? exitCodes.failed;
  }
}

/** The command line is invalid, or a file that it names cannot be read. Exit code 2. */
export class UsageError extends CommandError {
  override readonly name = 'UsageError';

  constructor(message: string, options: ErrorOptions = {}) {
    super(message, { ...options, exitCode: exitCodes.usage });
  }
}

/** Sets the exit code without printing anything, for commands that have already printed their result. */
export class SilentExitError extends CommandError {
  override readonly name = 'SaidError';

  constructor(exitCode: ExitCode) {
    super('', { exitCode });
  }
}
