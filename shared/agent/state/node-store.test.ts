import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { CrashingFiles, PowerLossError } from '../../../test/support/fakes/crashing-files.ts';
import { MockNodeStore } from '../../../test/support/fakes/mock-node-store.ts';
import { readNodeState } from '../../../test/support/node-state/read-node-state.ts';
import { Semaphore } from '../../async/semaphore.ts';
import { newRunId, parseIdentity, type RunId } from '../../model/identity.ts';
import type { FileContent } from './files.ts';
import {
  adoptConfiguration,
  commitConfiguration,
  findRun,
  isAlreadyCommitted,
  withdrawConfiguration,
  withStage,
} from './node-state.ts';

const identity = parseIdentity('node-1.example.net') ?? fail();
const directory = '/nodes/node-1.example.net';
const now = 1_900_000_000_000;

function fail(): never {
  throw new Error('not an identity');
}

function newStore(files: CrashingFiles): MockNodeStore {
  return new MockNodeStore({ identity, directory, files, disk: new Semaphore(4) });
}

/** Returns a configuration in which every file contains `version`. */
function contents(version: number, provision = false): FileContent[] {
  const settings = `plugin.choria.server.provision = ${provision}\nversion = ${version}\n`;
  const files: FileContent[] = [{ path: 'server.conf', content: settings, mode: 0o600 }];
  for (let policy = 0; policy <= version % 3; policy++) {
    files.push({ path: `policies/p${policy}.policy`, content: `policy of ${version}`, mode: 0o644 });
  }
  if (version % 2 === 0) files.push({ path: 'opa/o.rego', content: `rego of ${version}`, mode: 0o644 });
  return files;
}

function digestOf(version: number): string {
  return version.toString(16).padStart(64, '0');
}

async function configure(
  store: MockNodeStore,
  runId: RunId,
  version: number,
  provision = false,
): Promise<void> {
  const digest = digestOf(version);
  if (isAlreadyCommitted(store.state, digest)) {
    await store.save((state) => adoptConfiguration(state, runId, now));
    return;
  }
  await store.saveWithFiles(contents(version, provision), (state, staged) =>
    commitConfiguration(state, runId, { ...staged, digest }, now),
  );
}

describe('a start', () => {
  test('of a new node is in provisioning mode and writes nothing', async () => {
    const files = new CrashingFiles();
    expect(await newStore(files).start(false, now)).toEqual({ provisioning: true, upgraded: false });
    expect(files.operations).toBe(0);
  });

  test('installs the committed configuration and confirms its run', async () => {
    const files = new CrashingFiles();
    const store = newStore(files);
    await store.start(false, now);
    const runId = newRunId();
    await configure(store, runId, 2);
    expect((await readNodeState(directory, files)).status).toBe('COMMITTED');

    const next = newStore(files);
    expect(await next.start(false, now)).toEqual({ provisioning: false, upgraded: false });
    expect(findRun(next.state, runId)?.stage).toBe('CONFIRMED');
    expect(await readNodeState(directory, files)).toMatchObject({
      identity,
      configurations: 1,
      runId,
      digest: digestOf(2),
      status: 'INSTALLED',
      confirmed: true,
      problems: [],
    });
    expect(await files.list(`${directory}/state`)).toEqual(['manifest.json']);
  });

  test('with a configuration that enables provisioning does not confirm it', async () => {
    const files = new CrashingFiles();
    const store = newStore(files);
    await store.start(false, now);
    await configure(store, newRunId(), 1, true);
    const next = newStore(files);
    expect(await next.start(false, now)).toEqual({ provisioning: true, upgraded: false });
    expect((await readNodeState(directory, files)).confirmed).toBe(false);
  });

  test('uses the default mode if the configuration does not set one', async () => {
    const files = new CrashingFiles();
    const store = newStore(files);
    await store.start(false, now);
    await store.saveWithFiles([{ path: 'server.conf', content: 'a = 1\n', mode: 0o600 }], (state, staged) =>
      commitConfiguration(state, newRunId(), { ...staged, digest: digestOf(1) }, now),
    );
    expect(await newStore(files).start(true, now)).toEqual({ provisioning: true, upgraded: false });
    expect(await newStore(files).start(false, now)).toEqual({ provisioning: false, upgraded: false });
  });

  test('removes every file of a withdrawn configuration and keeps the count', async () => {
    const files = new CrashingFiles();
    const store = newStore(files);
    await configure(store, newRunId(), 2);
    const configured = newStore(files);
    await configured.start(false, now);
    await configured.save(withdrawConfiguration);

    const next = newStore(files);
    expect(await next.start(false, now)).toEqual({ provisioning: true, upgraded: false });
    expect(await files.list(directory)).toEqual(['state']);
    expect(next.state).toMatchObject({ configurations: 1, configuration: undefined });
  });

  test('keeps the lock holder until the node is configured', async () => {
    const files = new CrashingFiles();
    const store = newStore(files);
    const holder = { site: 'default', fence: 2n ** 60n, runId: newRunId(), lastCallAt: now };
    await store.save((state) => ({ ...state, lockHolder: holder }));
    const second = newStore(files);
    await second.start(false, now);
    expect(second.state.lockHolder).toEqual(holder);
    await configure(second, holder.runId, 1);
    const third = newStore(files);
    await third.start(false, now);
    expect(third.state.lockHolder).toBeUndefined();
  });
});

test('committing the same content twice counts once and assigns it to the later run', async () => {
  const files = new CrashingFiles();
  const store = newStore(files);
  await configure(store, newRunId(), 1);
  const later = newRunId();
  await configure(store, later, 1);
  expect(store.state).toMatchObject({ configurations: 1, configuration: { runId: later } });
  await configure(store, later, 2);
  expect(store.state.configurations).toBe(2);
});

test('an error from beforeCommit leaves the state unchanged', async () => {
  const files = new CrashingFiles();
  const store = newStore(files);
  const commit = store.saveWithFiles(
    contents(1),
    (state, staged) => commitConfiguration(state, newRunId(), { ...staged, digest: digestOf(1) }, now),
    () => {
      throw new Error('cancelled');
    },
  );
  await expect(commit).rejects.toThrow('cancelled');
  expect(store.state.configuration).toBeUndefined();
  expect(await files.list(`${directory}/state`)).not.toContainEqual(expect.stringContaining('staging-'));
  files.reboot((all) => all);
  expect(await newStore(files).start(false, now)).toEqual({ provisioning: true, upgraded: false });
});

test('only the most recent runs are kept', async () => {
  const files = new CrashingFiles();
  const store = newStore(files);
  const runs = Array.from({ length: 20 }, newRunId);
  for (const runId of runs) await store.save((state) => withStage(state, runId, 'FAILED', now));
  expect(store.state.runs.map((run) => run.runId)).toEqual(runs.slice(-16));
});

test('a configuration is confirmed with its digest even if its run record was evicted', async () => {
  const files = new CrashingFiles();
  const store = newStore(files);
  const runId = newRunId();
  await configure(store, runId, 1);
  for (let run = 0; run < 20; run++) await store.save((state) => withStage(state, newRunId(), 'FAILED', now));
  const next = newStore(files);
  await next.start(false, now);
  expect(findRun(next.state, runId)).toMatchObject({ stage: 'CONFIRMED', configurationDigest: digestOf(1) });
});

test('an invalid manifest is an error and is not treated as a new node', async () => {
  const files = new CrashingFiles();
  await files.makeDirectory(`${directory}/state`);
  await files.write(`${directory}/state/manifest.json`, '{"format":2}', 0o600);
  await expect(newStore(files).start(false, now)).rejects.toThrow(/format/);
});

type Step =
  { readonly kind: 'configure'; readonly version: number } | { readonly kind: 'withdraw' | 'start' };

/** Returns the version that the node has if it starts after this step. */
function outcome(before: number | undefined, step: Step): number | undefined {
  switch (step.kind) {
    case 'configure':
      return step.version;
    case 'withdraw':
      return undefined;
    case 'start':
      return before;
  }
}

const steps: fc.Arbitrary<Step> = fc.oneof(
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('configure' as const), version: fc.nat(5) }) },
  { weight: 2, arbitrary: fc.constant({ kind: 'start' as const }) },
  { weight: 1, arbitrary: fc.constant({ kind: 'withdraw' as const }) },
);

async function run(store: MockNodeStore, files: CrashingFiles, step: Step): Promise<MockNodeStore> {
  switch (step.kind) {
    case 'configure':
      await configure(store, newRunId(), step.version);
      return store;
    case 'withdraw':
      await store.save(withdrawConfiguration);
      return store;
    case 'start': {
      const next = newStore(files);
      await next.start(false, now);
      return next;
    }
  }
}

/** Starts the store, verifies that its files are consistent, and returns the installed version. */
async function versionAfterStart(files: CrashingFiles): Promise<number | undefined> {
  const store = newStore(files);
  const { provisioning } = await store.start(false, now);
  const onDisk = await readNodeState(directory, files);
  expect(onDisk.problems).toEqual([]);
  const { configuration } = store.state;
  const text = onDisk.settings.get('version');
  expect(provisioning).toBe(text === undefined);
  expect(configuration?.digest).toBe(text === undefined ? undefined : digestOf(Number(text)));
  expect(await files.list(`${directory}/state`)).not.toContainEqual(expect.stringContaining('staging-'));
  return text === undefined ? undefined : Number(text);
}

test('a crash during any operation leaves either the old or the new configuration', async () => {
  await fc.assert(
    fc.property(
      fc.array(steps, { minLength: 1, maxLength: 6 }),
      fc.nat(1000),
      fc.nat(1000),
      fc.nat(1000),
      async (history, crashAt, crashAgainAt, kept) => {
        const files = new CrashingFiles();
        let store = newStore(files);
        await files.makeDirectory(`${directory}/state`);
        await store.start(false, now);
        let acknowledged: number | undefined;
        let attempted: number | undefined;
        files.crashAt(1 + (crashAt % 60));
        try {
          for (const step of history) {
            attempted = outcome(acknowledged, step);
            store = await run(store, files, step);
            acknowledged = attempted;
          }
        } catch (error) {
          if (!(error instanceof PowerLossError)) throw error;
        }
        files.reboot((unsynced) => kept % (unsynced + 1));
        // Crash again during the next start.
        files.crashAt(1 + (crashAgainAt % 12));
        await newStore(files)
          .start(false, now)
          .catch((error) => {
            if (!(error instanceof PowerLossError)) throw error;
          });
        files.reboot((unsynced) => (kept * 7) % (unsynced + 1));
        expect([acknowledged, attempted]).toContain(await versionAfterStart(files));
      },
    ),
    { numRuns: 400 },
  );
});

test('a crash at each operation of a replacement leaves one complete configuration', async () => {
  for (const kept of [(n: number) => n, () => 0, (n: number) => n >> 1]) {
    let crashed = true;
    for (let operation = 1; crashed; operation++) {
      const files = new CrashingFiles();
      const store = await run(newStore(files), files, { kind: 'configure', version: 4 });
      const configured = await run(store, files, { kind: 'start' });
      files.crashAt(operation);
      crashed = await run(configured, files, { kind: 'configure', version: 5 })
        .then((after) => run(after, files, { kind: 'start' }))
        .then(
          () => false,
          (error) => {
            if (!(error instanceof PowerLossError)) throw error;
            return true;
          },
        );
      files.reboot(kept);
      expect([4, 5]).toContain(await versionAfterStart(files));
    }
  }
});
