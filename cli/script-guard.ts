// Makes "slipway user-data | ssh HOST sudo sh" fail if its first command does.
//
// A pipeline has the exit code of its last command, and an empty script succeeds. So a pipe receives the first lines of the
// script before anything can fail, even by SIGKILL. They set a trap that exits with 1, which only the complete script replaces.

import { fstatSync } from 'node:fs';
import { parseArgs } from 'node:util';
import type { Terminal } from './terminal.ts';

/** The first lines of every script from `slipway user-data`. */
export const scriptGuard = `#!/bin/sh
trap 'echo "slipway: user-data failed, or its script arrived incomplete, so nothing was installed" >&2; exit 1' EXIT
`;

/** Begins the script at once if the arguments ask for one. The returned `out` does not repeat those lines. */
export function guardScript(args: string[], out: Terminal['out']): Pick<Terminal, 'out' | 'beginScript'> {
  let hasBegun = false;
  const beginScript = (): void => {
    if (hasBegun || !isOutputPiped()) return;
    hasBegun = true;
    out(scriptGuard);
  };
  if (asksForScript(args)) beginScript();
  return {
    beginScript,
    out: (text) => out(hasBegun && text.startsWith(scriptGuard) ? text.slice(scriptGuard.length) : text),
  };
}

/** Unlike the command's parser, it accepts wrong flags. It must be false for every call that prints something else. */
function asksForScript(args: string[]): boolean {
  const text = { type: 'string' } as const;
  const { values, positionals } = parseArgs({
    args,
    options: { context: text, release: text, format: text, output: text },
    strict: false,
    allowNegative: true,
  });
  const { help, h, release, wait, format = 'cloud-config', output = '-' } = values;
  if (positionals[0] !== 'user-data' || help || h) return false;
  const isScript = release !== undefined || Boolean(wait) || format !== 'cloud-config';
  // A flag without its value is true.
  return isScript && (output === '-' || output === true);
}

/** Some shells connect a pipeline with sockets. */
function isOutputPiped(): boolean {
  const stats = fstatSync(1);
  return stats.isFIFO() || stats.isSocket();
}
