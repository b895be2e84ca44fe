// Lets a second terminal run `slipway` against the demo's site.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { joinWords } from '../../shared/process/shell-words.ts';
import { builtFile } from './launch/programs.ts';
import type { Stack } from './launch/stack.ts';

/**
 * Writes a script that defines `slipway` as a shell function, and prints how to use it. A function also works in a checkout,
 * which has no such command. It outlives the demo, so a later command fails instead of reaching the user's real site.
 *
 * @param profiles the absolute path of the published profiles, if the site has any
 */
export async function showShellSetup(stack: Stack, profiles: string | undefined): Promise<void> {
  const script = join(stack.directory, 'shell.sh');
  const command = joinWords(['env', ...variablesOf(stack), process.execPath, builtFile('cli/main.js')]);
  // An alias would hide the function.
  await writeFile(script, `unalias slipway 2>/dev/null || true\nslipway() { ${command} "$@"; }\n`);
  const commands = [
    ['.', script],
    ['slipway', 'fleet'],
  ];
  if (profiles !== undefined)
    commands.push(['slipway', 'profiles', 'history'], ['slipway', 'apply', profiles]);
  process.stdout.write('to use this site, run in another terminal:\n');
  for (const words of commands) process.stdout.write(`  ${joinWords(words)}\n`);
}

/** Returns every variable of a connection, so that neither the user's own nor a context applies. */
function variablesOf({ operatorConnection: connection, ports }: Stack): string[] {
  const addresses = [
    `SLIPWAY_PROVISIONER=${connection.provisioner}`,
    `SLIPWAY_DISCOVERY=127.0.0.1:${ports.consumers}`,
  ];
  if ('insecure' in connection) return [...addresses, 'SLIPWAY_TLS_MODE=insecure'];
  return [
    ...addresses,
    'SLIPWAY_TLS_MODE=required',
    `SLIPWAY_TLS_CERT=${connection.tlsCert}`,
    `SLIPWAY_TLS_KEY=${connection.tlsKey}`,
    `SLIPWAY_TLS_CA=${connection.tlsCa}`,
  ];
}
