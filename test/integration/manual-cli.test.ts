// Checks the hand-written parts of the reference of commands. manual.test.ts checks the generated parts.

import { describe, expect, test } from 'vitest';
import { exitCodes } from '../../cli/command-error.ts';
import { commandTable } from '../../cli/command-table.ts';
import { type ServiceName, serviceNames } from '../../cli/terminal.ts';
import { allLeafCommands } from '../support/command-definitions.ts';
import { Page, quoted } from './manual-support.ts';

const page = new Page('docs/reference/cli.md');
const commands = await allLeafCommands();

describe('the CLI reference', () => {
  test('names only existing flags', () => {
    // The services parse --version themselves.
    const known = ['--version', ...commands.flatMap(({ options }) => options.map(({ long }) => long))];
    const handWritten = page.text.replaceAll(/<!-- generated: .*?<!-- end generated -->/gs, '');
    const named = quoted(handWritten).flatMap((code) => code.match(/--[a-z][a-z0-9-]*/g) ?? []);
    expect(named.filter((flag) => !known.includes(flag))).toEqual([]);
  });

  test('lists every exit code', () => {
    expect(page.rowsUnder('Exit codes').map(([code]) => Number(code))).toEqual(Object.values(exitCodes));
  });

  test('the command table has a group with exactly the services', () => {
    const group = commandTable.find(({ heading }) => heading === 'Service commands:');
    expect(group?.commands.map(({ signature }) => signature as ServiceName)).toEqual([...serviceNames]);
  });
});
