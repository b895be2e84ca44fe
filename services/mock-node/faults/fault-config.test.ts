import { expect, test } from 'vitest';
import { loggerTo } from '../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { identity } from '../../../test/support/node-events.ts';
import { loadFaultConfig } from './fault-config.ts';
import { parseFaults } from './parse.ts';

/** Loads faults for the named nodes and captures the warnings. */
async function load(list: string, names: readonly string[]) {
  const warnings: string[] = [];
  const write = (line: string) => {
    const { level, msg } = JSON.parse(line);
    if (level === 'warn') warnings.push(msg);
  };
  const { faults } = await loadFaultConfig({
    faults: parseFaults(list).faults,
    file: undefined,
    identities: names.map(identity),
    clock: new FakeClock(),
    random: () => 0,
    log: loggerTo({ write }, { service: 'mock-node', site: 'default', level: 'info' }),
    onHit: () => {},
  });
  return { faults, warnings };
}

test('warns at startup about a fault that matches no node', async () => {
  const { warnings } = await load('web-*/jwt:hang,*.net/key:hang,csr:hang', ['db-1.net', 'db-2.net']);
  expect(warnings).toEqual([
    expect.stringMatching(/^fault injection is active/),
    'faults match no node: web-*/jwt:hang (the first of the 2 nodes is db-1.net)',
  ]);
});

test('warns about a later fault that matches no node', async () => {
  const { faults, warnings } = await load('', ['db-1.net']);
  faults.set(parseFaults('db-1/restart:hang').faults);
  expect(warnings).toEqual(['faults match no node: db-1/restart:hang (the only node is db-1.net)']);
});

test('does not warn about a fault that matches a node', async () => {
  const { faults, warnings } = await load('', ['db-1.net']);
  faults.set(parseFaults('db-*/restart:hang,*:delay:1s').faults);
  expect(warnings).toEqual([]);
});
