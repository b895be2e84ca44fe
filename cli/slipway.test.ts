import { describe, expect, test } from 'vitest';
import { slipway } from '../test/support/fakes/fake-terminal.ts';
import { commandNames, commandTable } from './command-table.ts';
import { serviceNames } from './terminal.ts';

describe('the slipway command', () => {
  test('fits --help on one screen, with the common commands and the way to the others', async () => {
    const { code, out } = await slipway(['--help']);
    expect(code).toBe(0);
    expect(out.match(/(?<=^ {2})\S+/gm)?.join(' ')).toBe(
      'init apply user-data status fleet why ui plan profiles secret identity operator context backup restore',
    );
    expect(out).toContain('"slipway help --all"');
    // The empty text after the last newline stands for the shell's prompt.
    expect(out.split('\n').length).toBeLessThanOrEqual(24);
    expect((await slipway([])).err).toBe(out);
  });

  test.each(['help --all', '--help --all', '--all -h'])(
    '%s lists every command and the exit codes',
    async (line) => {
      const { code, out } = await slipway(line.split(' '));
      expect(code).toBe(0);
      expect(out.match(/(?<=^ {2})[a-z]\S*/gm)).toEqual(commandNames);
      expect(out.match(/^\w+ commands:/gm)).toEqual(commandTable.map(({ heading }) => heading));
      expect(out).toContain('Exit codes:');
    },
  );

  test.each(['--help', 'help --all'])('%s fits each command on one line of 80 columns', async (line) => {
    const lines = (await slipway(line.split(' '))).out.split('\n');
    expect(lines.filter((each) => each.length > 80 || each.startsWith('   '))).toEqual([]);
  });

  test("lists a family's subcommands in its help", async () => {
    expect(await slipway(['certs', '--help'])).toMatchObject({
      code: 0,
      out: expect.stringContaining('dev'),
    });
  });

  test.each([
    ['status --help', 'such as --context'],
    ['update --all --help', 'with --timeout 1m by default'],
    ['help identity retire', 'with --timeout 90s by default'],
  ])('%s has one line instead of the connection flags', async (line, expected) => {
    const { out } = await slipway(line.split(' '));
    expect(out).toContain(`\nConnection flags, ${expected}: see "slipway help connection".\n`);
    expect(out).not.toContain('--tls-cert');
  });

  test('keeps the flags of a command that only share their names with connection flags', async () => {
    const { out } = await slipway(['context', 'add', '--help']);
    expect(out).toMatch(/^ {2}--tls-cert/m);
    expect(out).not.toContain('help connection');
  });

  test('help connection lists the connection flags for both services', async () => {
    const { code, out } = await slipway(['help', 'connection']);
    expect(code).toBe(0);
    expect(out.match(/(?<=^ {2})--\S+/gm)?.join(' ')).toBe(
      '--context --provisioner --discovery --tls-cert --tls-key --tls-ca --insecure --timeout',
    );
  });

  test.each(['help --all token list', 'help token list --all'])(
    '%s shows the connection flags',
    async (line) => {
      expect((await slipway(line.split(' '))).out).toMatch(/^ {2}--tls-cert/m);
    },
  );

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
    { argv: ['help', '--all', 'crets'], expected: 'certs' },
    { argv: ['--verison'], expected: '--version' },
    { argv: ['status', '--contxt'], expected: '--context' },
    { argv: ['completion', 'csh'], expected: 'bash, zsh, fish' },
    { argv: ['keys', 'nwe'], expected: 'new' },
    { argv: ['keys', 'new', 'a', 'b'], expected: 'too many arguments' },
  ])('exits with code 2 and a hint for $argv', async ({ argv, expected }) => {
    const { code, out, err } = await slipway(argv);
    expect({ code, out }).toEqual({ code: 2, out: '' });
    expect(err).toContain(expected);
  });
});
