// The interface between commands and their process, which tests replace with a fake.

import type { TextOptions } from '../shared/files/text-file.ts';

export interface Terminal {
  /** Writes results to standard output. */
  out(text: string): void;
  /**
   * Resolves when standard output has drained. Undefined if it is not full. Writes that do not wait are buffered.
   * A command that has called this exits if standard output is closed, so it must not be changing anything.
   */
  drained(): Promise<void> | undefined;
  /** If standard output is a pipe, writes the start of a shell script that fails unless the rest follows. */
  readonly beginScript?: () => void;
  /** Writes notices and errors to standard error. */
  err(text: string): void;
  /** Set by a command that repeats its checks, so that {@link warnOnce} prints each warning once. */
  readonly shownWarnings?: Set<string>;
  /** Reads all of standard input. Throws a TextFileError if it has more than `maxBytes`. */
  readInput(maxBytes: number, options: TextOptions): Promise<string>;
  /** Returns standard input as a stream, for input that need not fit in memory. */
  openInput(): AsyncIterable<Buffer>;
  /** Prompts for a secret that may have several lines. Undefined if standard input is not a terminal. */
  readonly askHidden?: ((question: string) => Promise<string>) | undefined;
  now(): Date;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The terminal width, or undefined if standard output is not a terminal. */
  readonly columns: number | undefined;
  /** The same for standard error. */
  readonly errColumns?: number | undefined;
  /** The IANA time zone for displayed times, or undefined for the system's zone. */
  readonly timeZone: string | undefined;
  /** Calls back on the first stop signal, instead of letting that signal end the process. */
  onStop(callback: () => void): void;
  /** From now on, a stop signal or a hangup aborts the result, and ends the process only once the command has failed. */
  readonly deferStop?: () => AbortSignal | undefined;
  /** Runs a service, which exits the process when it stops. */
  runService(name: ServiceName, flags: readonly string[]): Promise<void>;
}

/** The terminal as the process provides it. Commands ask through confirm.ts instead. */
export interface ProcessTerminal extends Terminal {
  /** Asks a question on standard error and returns the answer. Undefined if standard input is not a terminal. */
  readonly ask?: ((question: string) => Promise<string>) | undefined;
}

/** Prints a warning, unless it is among the terminal's `shownWarnings`. */
export function warnOnce(terminal: Pick<Terminal, 'err' | 'shownWarnings'>, text: string): void {
  if (terminal.shownWarnings?.has(text)) return;
  terminal.shownWarnings?.add(text);
  terminal.err(`warning: ${text}\n`);
}

/** The services that the CLI can run. */
export const serviceNames = ['discovery', 'provisioner', 'agent', 'mock-node'] as const;

export type ServiceName = (typeof serviceNames)[number];
