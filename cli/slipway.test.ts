import { describe, expect, test } from 'vitest';
import { slipway } from '../test/support/fakes/fake-terminal.js';
import { commandTable } from './command-table.js';
import { serviceNames } from './terminal.js';

describe('the slipway command', () => {
  test('lists commands and subcommands in --help', async () => {
    const { code, out } = await slipway(['--help']);
    expect(code).toBe(0);
    const names = commandTable.flatMap(({ commands }) =>
      commands.map(({ signature }) => signature.split(' ')[0] ?? ''),
    );
    const places = names.map((name) => out.search(new RegExp(`^  ${name} `, 'm')));
    expect(places).toEqual(places.toSorted((one, other) => one - other));
    expect(places).not.toContain(-1);
    expect(await slipway(['certs', '--help'])).toMatchObject({
      code: 0,
      out: expect.stringContaining('dev'),
    });
  });

  test('starts --help with the common commands, and ends it with the diagnostic ones', async () => {
    const { out } = await slipway(['--help']);
    const groups = out.split('\n\n').filter((text) => /^\w+ commands:/.test(text));
    const names = groups.map((text) => text.match(/(?<=^ {2})\S+/gm)?.join(' '));
    expect(names[0]).toBe(
      'init user-data status fleet why ui identity profiles apply secret plan update rollout backup',
    );
    expect(names.at(-1)).toBe('events hook-output cluster webhooks helper hosts host release nodes discover');
  });

  test('fits each command of --help on one line of 80 columns', async () => {
    const lines = (await slipway(['--help'])).out.split('\n');
    expect(lines.filter((line) => line.length > 80 || line.startsWith('   '))).toEqual([]);
  });

  test('ignores the zero-width spaces in a name that was copied from a chat message', async () => {
    expect((await slipway(['web-1.\u200bexample.\u200bnet'])).err).toContain("'web-1.example.net'");
  });

  test('prints the version with --version', async () => {
    expect(await slipway(['--version'])).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^\d+\.\d+\.\d+/),
    });
  });

  test.each([[[]], [['events']], [['token', 'view']]])('help %j prints the same as --help', async (words) => {
    expect(await slipway(['help', ...words])).toEqual(await slipway([...words, '--help']));
  });

  test('version succeeds without connection settings', async () => {
    const { code, out } = await slipway(['version', '--json']);
    expect({ code, ...JSON.parse(out) }).toEqual({
      code: 0,
      client: expect.stringMatching(/^\d/),
      server: null,
    });
  });

  test.each(serviceNames)('%s gets all that follows its name', async (name) => {
    const services: unknown[] = [];
    const flags = ['--config', 'x.yaml', '--version', '-h', '--unknown=1', 'more'];
    const onService = (...run: unknown[]) => void services.push(run);
    expect(await slipway([name, ...flags], { onService })).toEqual({ code: 0, out: '', err: '' });
    expect(services).toEqual([[name, flags]]);
  });

  test.each([
    { argv: [], expected: 'Usage' },
    { argv: ['certs'], expected: 'Usage' },
    { argv: ['crets'], expected: 'certs' },
    { argv: ['help', 'crets'], expected: 'certs' },
    { argv: ['completion', 'csh'], expected: 'bash, zsh, fish' },
    { argv: ['keys', 'nwe'], expected: 'new' },
    { argv: ['keys', 'new', 'a', 'b'], expected: 'too many arguments' },
  ])('exits with code 2 and a hint for $argv', async ({ argv, expected }) => {
    const { code, out, err } = await slipway(argv);
    expect({ code, out }).toEqual({ code: 2, out: '' });
    expect(err).toContain(expected);
  });
});
