import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { silentLogger } from '../../../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../../../test/support/fakes/fake-clock.ts';
import { mayMount, SmallDisk } from '../../../../../test/support/small-disk.ts';
import type { LogStore } from '../log-store.ts';
import { eventRecord } from '../record.ts';
import { openStore } from './open.ts';

function smallDisk(): SmallDisk {
  const folder = mkdtempSync(join(tmpdir(), 'slipway-full-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return SmallDisk.mount(folder, '1m');
}

async function open({ folder: dataDir }: SmallDisk): Promise<LogStore> {
  const store = await openStore({ dataDir, site: 'lab', clock: new FakeClock(), log: silentLogger() });
  onTestFinished(() => store.close());
  return store;
}

function write(store: LogStore, events = 200): Promise<void> {
  const header = { type: 'HOST_QUEUED', identity: 'a', runId: '', outcome: '' } as const;
  const added = Array.from({ length: events }, (_, n) =>
    eventRecord(store.last + n + 1, 0, header, Buffer.alloc(300)),
  );
  return store.write({ added, removed: [] });
}

/** Writes until the disk is full. */
async function writeUntilFull(store: LogStore): Promise<void> {
  for (let n = 0; n < 100; n += 1) await write(store);
}

/** LMDB logs failed writes with console.error. Preallocation must prevent all of them. */
const consoleError = vi.fn();

beforeEach(() => void vi.spyOn(console, 'error').mockImplementation(consoleError));

afterEach(() => {
  vi.restoreAllMocks();
  expect(consoleError).not.toHaveBeenCalled();
});

const noSpace = /no space is left on the disk of .*events/;

describe.skipIf(!mayMount)('the event log on a full disk', () => {
  it('stores nothing of a failed write, and recovers when space is freed', async () => {
    const disk = smallDisk();
    const store = await open(disk);
    disk.fill();
    disk.empty(600_000);
    await expect(writeUntilFull(store)).rejects.toThrow(noSpace);
    const { last } = store;
    expect(store.read(1, 100_000)).toHaveLength(last);
    await expect(write(store)).rejects.toThrow(noSpace);
    disk.empty();
    await write(store);
    expect(store.read(1, 100_000)).toHaveLength(last + 200);
    expect(readdirSync(join(disk.folder, 'events')).sort()).toEqual(['data.mdb', 'lock.mdb']);
  });

  it('opens with all its events, and accepts writes when space is freed', async () => {
    const disk = smallDisk();
    const before = await open(disk);
    await write(before);
    await before.close();
    disk.fill();
    const store = await open(disk);
    expect(store).toMatchObject({ logId: before.logId, last: 200 });
    await expect(write(store)).rejects.toThrow(noSpace);
    expect(store.read(1, 1_000)).toHaveLength(200);
    disk.empty();
    await write(store);
    expect(store.last).toBe(400);
  });

  it('fails to create a new log, with an error that names the folder and the remedy', async () => {
    const disk = smallDisk();
    disk.fill();
    for (let start = 0; start < 2; start += 1) {
      await expect(open(disk)).rejects.toThrow(
        /the event log in .*events cannot be opened: no space .*; make room/,
      );
    }
    disk.empty();
    expect((await open(disk)).last).toBe(0);
    expect(readdirSync(disk.folder).sort()).toEqual(['ballast', 'events']);
  });

  it('does not open a restored backup until its new ID can be written', async () => {
    const disk = smallDisk();
    const before = await open(disk);
    await write(before);
    await before.close();
    writeFileSync(join(disk.folder, 'events.head'), JSON.stringify({ log_id: before.logId, last: 300 }));
    disk.fill();
    await expect(open(disk)).rejects.toThrow(/make room/);
    disk.empty();
    const store = await open(disk);
    expect(store.last).toBe(200);
    expect(store.logId).not.toBe(before.logId);
  });

  it('is not quarantined if its missing lock file cannot be created', async () => {
    const disk = smallDisk();
    const before = await open(disk);
    await write(before);
    await before.close();
    rmSync(join(disk.folder, 'events/lock.mdb'));
    disk.fill();
    await expect(open(disk)).rejects.toThrow(/make room/);
    disk.empty();
    expect(await open(disk)).toMatchObject({ logId: before.logId, last: 200 });
  });
});
