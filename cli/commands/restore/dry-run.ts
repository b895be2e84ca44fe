// Runs `slipway restore --dry-run`.

import { printable } from '../../../shared/telemetry/printable.js';
import { CommandError } from '../../command-error.js';
import { cancelOnStop, withProgress } from '../../site/backup/progress.js';
import type { Decryption } from '../../site/backup/read-archive.js';
import { dryRunRestore } from '../../site/restore/dry-run.js';
import type { Terminal } from '../../terminal.js';
import { dryRunLines } from './dry-run-report.js';

/** @throws CommandError if the backup would not give a working site */
export async function runDryRun(
  file: string,
  decryption: Decryption | undefined,
  terminal: Terminal,
): Promise<void> {
  const result = await withProgress(terminal, (output, shown) =>
    cancelOnStop(output, shown, (progress) => dryRunRestore(file, decryption, output, progress)),
  );
  for (const warning of result.warnings) terminal.err(`warning: ${printable(warning)}\n`);
  for (const line of dryRunLines(result, decryption !== undefined)) terminal.out(`${printable(line)}\n`);
  if (result.problems.length === 0) return;
  const problems = result.problems.map((each) => `  ${printable(each)}`);
  throw new CommandError(
    [`${file} would not give a working site. Nothing was changed.`, ...problems].join('\n'),
  );
}
