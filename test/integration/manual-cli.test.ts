// Checks that the CLI reference lists exactly the commands, flags and exit codes of the slipway command.

import { describe, expect, test } from 'vitest';
import { exitCodes } from '../../cli/command-error.js';
import { commandTable } from '../../cli/command-table.js';
import { usage as demoUsage } from '../../cli/demo/options.js';
import { type ServiceName, serviceNames } from '../../cli/terminal.js';
import { allLeafCommands, fullNameOf } from '../support/command-definitions.js';
import { Page, quoted } from './manual-support.js';

const page = new Page('docs/reference/cli.md');
const sections = [
  'Common commands',
  'Control commands',
  'Setup commands',
  'Service commands',
  'General commands',
  'Diagnostic commands',
];

const flagPattern = /--[a-z][a-z0-9-]*/g;

/** Returns every leaf command, such as `token view`, with its flags. */
async function allCommands(): Promise<{ readonly name: string; readonly flags: readonly string[] }[]> {
  return (await allLeafCommands()).map((command) => ({
    name: fullNameOf(command),
    flags: command.options.flatMap(({ long }) => (long ? [long] : [])),
  }));
}

/** Returns the flags that appear in backticks. */
function flagsIn(text: string): string[] {
  return quoted(text).flatMap((code) => code.match(flagPattern) ?? []);
}

describe('the CLI reference', () => {
  test('lists exactly the existing commands', async () => {
    const documented = sections
      .flatMap((section) => page.namesUnder(section))
      .filter((name) => name.startsWith('slipway '))
      .map((call) => call.replace(/^slipway /, '').replace(/ (\[?[A-Z]|--).*$/, ''));
    expect(documented.toSorted()).toEqual((await allCommands()).map(({ name }) => name).toSorted());
  });

  test('lists exactly the existing flags', async () => {
    const known = new Set([
      ...(await allCommands()).flatMap(({ flags }) => flags),
      // The demo and the services parse their own flags.
      ...(demoUsage.match(flagPattern) ?? []),
      '--config',
      '--version',
    ]);
    const documented = new Set(flagsIn(page.text));
    expect([...documented].toSorted()).toEqual([...known].toSorted());
  });

  test('lists every exit code', () => {
    expect(page.rowsUnder('Exit codes').map(([code]) => Number(code))).toEqual(Object.values(exitCodes));
  });

  test('the command table has a group with exactly the services', () => {
    const group = commandTable.find(({ heading }) => heading === 'Service commands:');
    expect(group?.commands.map(({ signature }) => signature as ServiceName)).toEqual([...serviceNames]);
  });
});
