// The `slipway demo` command.

import type { Command } from 'commander';
import { exitCodes, SilentExitError } from '../../command-error.ts';
import { runDemo } from '../../demo/run.ts';
import type { Terminal } from '../../terminal.ts';

/** Passes all arguments to the demo, which parses them and prints its own help. */
export function defineDemo(demo: Command, _terminal: Terminal, args: readonly string[]): void {
  demo
    .helpOption(false)
    .allowUnknownOption()
    .allowExcessArguments()
    .action(async () => {
      const exitCode = await runDemo(args.slice(args.indexOf('demo') + 1), 'slipway demo');
      if (exitCode !== exitCodes.done) throw new SilentExitError(exitCode);
    });
}
