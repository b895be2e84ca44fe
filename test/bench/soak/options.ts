// Parses and validates the options of `npm run soak`.

import { closeSync, openSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { UsageError, usageErrorOf } from '../command-line.ts';

export interface SoakOptions {
  readonly durationMs: number;
  /** New nodes per second. */
  readonly rate: number;
  /** Output file for samples. If undefined, they go to the test's temporary directory. */
  readonly file: string | undefined;
  /** Keep the directory with configuration, logs and data. */
  readonly keep: boolean;
}

export const usage = `usage: npm run soak -- [options]

Runs discovery and the provisioner for hours while nodes arrive, are provisioned, reboot and leave. Reports whether
the services' resource use stays flat.

  --hours N      Duration in hours (default: 8). Shorter tests allow for the growth of the host history
  --minutes N    Duration in minutes, for short trials
  --rate N       New nodes per second (default: 5)
  --file PATH    Output file for samples, one JSON line each (default: a file in a temporary directory)
  --keep         Keep the directory with configuration, logs and data
  --help         Show this help

Exit codes: 0 if all figures are flat; 1 if a figure got worse, the result is inconclusive or the test ended early;
2 on a usage error.
`;

const maxHours = 168;
const minMinutes = 1;
const maxRate = 200;

/**
 * Parses the arguments that follow the program name.
 *
 * @returns undefined for --help
 * @throws UsageError listing every problem
 */
export function parseSoakOptions(args: readonly string[]): SoakOptions | undefined {
  const { values } = read(args);
  if (values.help) return undefined;
  const problems: string[] = [];
  const number = (flag: string, text: string, min: number, max: number) => {
    const value = /^\d{1,6}(\.\d{1,6})?$/.test(text) ? Number(text) : Number.NaN;
    if (!(value >= min && value <= max)) {
      problems.push(`--${flag} ${text}: expected a number from ${min} to ${max}`);
    }
    return value;
  };
  if (values.hours !== undefined && values.minutes !== undefined) {
    problems.push('--hours and --minutes cannot be used together');
  }
  const minutes =
    values.minutes === undefined
      ? 60 * number('hours', values.hours ?? '8', minMinutes / 60, maxHours)
      : number('minutes', values.minutes, minMinutes, 60 * maxHours);
  const rate = number('rate', values.rate, 0.1, maxRate);
  if (problems.length > 0) throw new UsageError(problems.join('\n'));
  return { durationMs: Math.round(60_000 * minutes), rate, file: values.file, keep: values.keep };
}

/**
 * Checks up front that the sample file is writable, so that the test does not fail at its first sample.
 *
 * @throws UsageError if it is not
 */
export function checkFile(file: string): void {
  try {
    closeSync(openSync(file, 'a'));
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new UsageError(`--file ${file}: not writable: ${reason}`);
  }
}

function read(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        hours: { type: 'string' },
        minutes: { type: 'string' },
        rate: { type: 'string', default: '5' },
        file: { type: 'string' },
        keep: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    });
  } catch (error) {
    throw usageErrorOf(error);
  }
}
