// The `slipway demo` command.

import type { Command } from 'commander';
import { exitCodes, SilentExitError } from '../../command-error.ts';
import { addDemoOptions, readDemoOptions } from '../../demo/options.ts';
import { runDemo } from '../../demo/run.ts';

export function defineDemo(demo: Command): void {
  addDemoOptions(demo).action(async () => {
    const exitCode = await runDemo(readDemoOptions(demo), 'slipway demo');
    if (exitCode !== exitCodes.done) throw new SilentExitError(exitCode);
  });
}
