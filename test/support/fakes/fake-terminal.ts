// Runs the `slipway` command in this process with a fake terminal.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { onTestFinished } from 'vitest';
import { runSlipway } from '../../../cli/slipway.ts';
import type { ServiceName } from '../../../cli/terminal.ts';

export interface SlipwayResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export interface SlipwayOptions {
  /** The content of standard input. */
  readonly input?: string;
  /** The answer to any question, or a function that returns it. If omitted, standard input is not a terminal. */
  readonly answer?: string | (() => Promise<string>);
  readonly now?: Date;
  readonly env?: Readonly<Record<string, string>>;
  /** The terminal width. If omitted, standard output is not a terminal. */
  readonly columns?: number;
  /** Called after each write with all output so far. */
  readonly onOut?: (out: string) => void;
  readonly onErr?: (err: string) => void;
  /** Simulates backpressure: returns a promise while output is blocked. */
  readonly drained?: () => Promise<void> | undefined;
  /** Aborting it stops the command, like a signal. */
  readonly stop?: AbortSignal;
  /** Called instead of starting a service. */
  readonly onService?: (name: ServiceName, flags: readonly string[]) => void;
}

/** Runs one command to completion. */
export async function slipway(argv: readonly string[], options: SlipwayOptions = {}): Promise<SlipwayResult> {
  let out = '';
  let err = '';
  const { answer } = options;
  const code = await runSlipway(argv, {
    out: (text) => {
      out += text;
      options.onOut?.(out);
    },
    drained: options.drained ?? (() => undefined),
    err: (text) => {
      err += text;
      options.onErr?.(err);
    },
    openInput: () => Readable.from([Buffer.from(options.input ?? '')]),
    readInput: async () => options.input ?? '',
    ask: typeof answer === 'string' ? async () => answer : answer,
    now: () => options.now ?? new Date(),
    env: options.env ?? {},
    columns: options.columns,
    timeZone: 'UTC',
    onStop: (callback) => options.stop?.addEventListener('abort', callback),
    deferStop: () => options.stop,
    runService: async (name, flags) => options.onService?.(name, flags),
  });
  return { code, out, err };
}

/** Creates a folder that is removed after the test. */
export function testFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-cli-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
  return folder;
}
