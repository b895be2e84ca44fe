import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { digestOfFacts } from '../../../shared/agent/core/inventory.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { FactsWatch } from './facts-watch.ts';

const partial = '{"hostname":"new","missing_facts":["disks"]}';
const complete = '{"hostname":"new","disks":[]}';

/** Returns the watch of a machine that only finishes a collection in the background, once it has done so. */
async function slowMachine() {
  const directory = temporaryDirectory();
  const clock = new FakeClock();
  const background = Promise.withResolvers<string>();
  const watch = new FactsWatch({ labels: {}, facts_dir: directory }, clock, async (...args) =>
    args[3] === undefined ? partial : await background.promise,
  );
  const read = () => watch.read(() => {});
  expect([await read(), await read(), await read()]).toEqual([partial, partial, partial]);
  background.resolve('{"hostname":"old","disks":[]}');
  await expect.poll(read).toBe(complete);
  return { watch, read, clock, directory };
}

test('a slow machine fills the gaps in its fresh facts at a later attempt, and reports their digest', async () => {
  const { watch, read } = await slowMachine();
  expect([await read(), watch.digest()]).toEqual([complete, digestOfFacts(complete)]);
});

test('earlier facts fill no gaps after facts_dir has changed', async () => {
  const { read, directory } = await slowMachine();
  writeFileSync(join(directory, 'role.json'), '{}');
  expect(await read()).toBe(partial);
});

test('earlier facts fill no gaps after an hour', async () => {
  const { read, clock } = await slowMachine();
  await clock.advance(1_800_000);
  expect(await read()).toBe(complete);
  await clock.advance(1_800_000);
  expect(await read()).toBe(partial);
});
