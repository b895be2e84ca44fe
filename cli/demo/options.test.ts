import { Command } from 'commander';
import { expect, test } from 'vitest';
import { addDemoOptions, type DemoOptions, readDemoOptions } from './options.ts';

function parseDemoOptions(args: readonly string[]): DemoOptions {
  const command = new Command().exitOverride().configureOutput({ writeErr: () => {} });
  return readDemoOptions(addDemoOptions(command).parse(args, { from: 'user' }));
}

test('defaults to 25 nodes, the example helper, TLS and exiting at the end', () => {
  expect(parseDemoOptions([])).toEqual({
    nodes: 25,
    helper: undefined,
    keep: false,
    insecure: false,
  });
});

test('parses every flag', () => {
  const args = ['--nodes', '2000', '--helper', 'python3 a.py', '--keep', '--insecure'];
  expect(parseDemoOptions(args)).toEqual({
    nodes: 2000,
    helper: 'python3 a.py',
    keep: true,
    insecure: true,
  });
});

test('parses the flags of a rehearsal', () => {
  const nodes = '--profiles site --identity a --identity b --allow-deferred';
  const pairs = '--label zone=a --label rack=1 --fact os.name=debian --extension team=web';
  const files = '--labels l.json --facts - --extensions e.json';
  expect(parseDemoOptions(`${nodes} ${pairs} ${files}`.split(' ')).rehearsal).toEqual({
    profiles: 'site',
    identities: ['a', 'b'],
    allowsDeferred: true,
    label: { zone: 'a', rack: '1' },
    fact: { 'os.name': 'debian' },
    extension: { team: 'web' },
    labels: 'l.json',
    facts: '-',
    extensions: 'e.json',
  });
});

test('shows a larger fleet with --ui', () => {
  expect(parseDemoOptions(['--ui'])).toMatchObject({ nodes: 400, ui: { port: 0, open: true } });
  expect(parseDemoOptions(['--ui', '--port', '7450', '--no-open']).ui).toEqual({ port: 7450, open: false });
});

test.each([
  [['--port', '7450'], '--ui'],
  [['--ui', '--port', '65536'], "'--port <N>' argument '65536'"],
  [['--nodes', '0'], "'--nodes <N>' argument '0'"],
  [['--nodes', '20001'], "'--nodes <N>' argument '20001'"],
  [['--nodes', '1e3'], "'--nodes <N>' argument '1e3'"],
  [['--nodes', ''], '--nodes'],
  [['--nodes'], '--nodes'],
  [['--nodess', '3'], '--nodess'],
  [['--helper', ' '], '--helper'],
  [['25'], '25'],
  [['--profiles', '.', '--nodes', '3'], '--nodes cannot be combined with --profiles'],
  [['--profiles', '.', '--helper', 'true'], '--helper cannot be combined with --profiles'],
  [['--profiles', '.', '--insecure'], '--insecure cannot be combined with --profiles'],
  [['--profiles', '.', '--label', 'zone'], "'--label <NAME=VALUE>' argument 'zone'"],
  [['--profiles', ''], '--profiles'],
  [['--no-open'], '--ui'],
  [['--allow-deferred'], '--allow-deferred needs --profiles'],
  [['--identity', 'web-1'], '--identity needs --profiles'],
])('rejects %j and names the argument', (args, named) => {
  expect(() => parseDemoOptions(args)).toThrow(named);
});
