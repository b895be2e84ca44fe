import { expect, test } from 'vitest';
import { splitWords } from '../../shared/process/shell-words.ts';
import { fullNameOf, leavesOf, loadCommand } from '../../test/support/command-definitions.ts';
import { slipway } from '../../test/support/fakes/fake-terminal.ts';
import { commandTable, nameOf } from '../command-table.ts';
import { examples } from './examples.ts';
import { commonHeading } from './format.ts';

const allExamples = Object.entries(examples).flatMap(([name, own]) =>
  own.map(([, commandLine]) => ({ name, commandLine })),
);

test.each(allExamples)('$commandLine is a valid call of its command', async ({ name, commandLine }) => {
  const call = commandLine.split(/ [|>] /).find((part) => part.startsWith('slipway ')) ?? '';
  const args = splitWords(call).slice(1);
  const command = await loadCommand(args[0] ?? '');
  const called: string[] = [];
  for (const leaf of leavesOf(command)) leaf.action(() => void called.push(fullNameOf(leaf)));
  await command.parent?.parseAsync(args, { from: 'user' });
  expect(called).toEqual([name]);
});

const commonCommands = commandTable.find(({ heading }) => heading === commonHeading)?.commands ?? [];

test.each(commonCommands.map(nameOf))('the help of %s ends with two or three examples', async (name) => {
  const { out } = await slipway([name, '--help']);
  expect(out).toMatch(/\n\nExamples:\n( {2}# .+\n {2}.*slipway .+\n){2,3}$/);
});

test("a subcommand's help has only its own examples", async () => {
  const { out } = await slipway(['secret', 'list', '-h']);
  expect(out.match(/(?<=^ {2}).*slipway .*/gm)).toEqual([
    'slipway secret list',
    'slipway secret list api_key',
  ]);
});
