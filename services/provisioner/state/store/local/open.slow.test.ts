import { spawn } from 'node:child_process';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { FakeClock } from '../../../../../test/support/fakes/fake-clock.ts';
import { usedBytes } from '../../../../../test/support/log-file.ts';
import type { LogStore } from '../log-store.ts';
import { eventRecord } from '../record.ts';
import { loadLmdb } from './lmdb-library.ts';
import { type OpenOptions, openStore } from './open.ts';

let dataDir: string;
let warnings: { readonly why: string; readonly aside: string }[];
const stores: LogStore[] = [];

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'slipway-open-'));
  warnings = [];
});

afterEach(async () => {
  await Promise.all(stores.splice(0).map((store) => store.close()));
  rmSync(dataDir, { recursive: true });
});

async function open(site = 'lab', options: Partial<OpenOptions> = {}): Promise<LogStore> {
  const warn = (fields: object) => void warnings.push(fields as (typeof warnings)[number]);
  const log = { warn, info: () => {} } as unknown as Parameters<typeof openStore>[0]['log'];
  const store = await openStore({ dataDir, site, clock: new FakeClock(), log, ...options });
  stores.push(store);
  return store;
}

async function close(store: LogStore): Promise<void> {
  stores.splice(stores.indexOf(store), 1);
  await store.close();
}

/** Creates and closes a log with events, and returns its ID. */
async function written(count = 500): Promise<string> {
  const store = await open();
  const header = { type: 'HOST_QUEUED', identity: 'a', runId: '', outcome: '' } as const;
  const added = Array.from({ length: count }, (_, n) => eventRecord(n + 1, 0, header, Buffer.alloc(200)));
  await store.write({ added, removed: [] });
  await close(store);
  return store.logId;
}

const file = () => join(dataDir, 'events/data.mdb');

async function expectNewLog(why: RegExp, site = 'lab'): Promise<void> {
  const store = await open(site);
  expect(store.last).toBe(0);
  expect(warnings).toHaveLength(1);
  expect(warnings[0]?.why).toMatch(why);
  expect(readdirSync(dataDir)).toContain('events.damaged-2030-01-01T00-00-00-000Z');
}

async function expectUntouched(start: () => Promise<unknown>, why: RegExp | string): Promise<void> {
  const before = readFileSync(file());
  await expect(start()).rejects.toThrow(why);
  expect(readdirSync(dataDir)).toEqual(['events']);
  expect(readFileSync(file()).equals(before)).toBe(true);
}

const flipLastPageBit = (bit: number) => flipHeaderBit(144, bit);

/** Flips a bit of a field in both meta pages, and returns the file's content. */
function flipHeaderBit(offset: number, bit: number): Buffer {
  const bytes = readFileSync(file());
  for (const at of [offset, 4096 + offset])
    bytes.writeBigUInt64LE(bytes.readBigUInt64LE(at) ^ (1n << BigInt(bit)), at);
  writeFileSync(file(), bytes, { flag: 'r+' });
  return bytes;
}

describe('the file of the event log', () => {
  it('is reused if it is intact', async () => {
    const logId = await written();
    const store = await open();
    expect(store).toMatchObject({ logId, last: 500 });
    expect(warnings).toEqual([]);
  });

  it('is quarantined if it is not an LMDB file', async () => {
    mkdirSync(join(dataDir, 'events'));
    writeFileSync(file(), 'abc'.repeat(10_000));
    await expectNewLog(/not an LMDB file/);
    const [aside = ''] = readdirSync(dataDir).filter((name) => name !== 'events');
    expect(readFileSync(join(dataDir, aside, 'data.mdb'), 'utf8')).toBe('abc'.repeat(10_000));
  });

  it('is left untouched if it belongs to another site', async () => {
    await written();
    await expectUntouched(() => open('another'), /belongs to site lab, not another; set site back to lab$/);
  });

  it('is quarantined if it belongs to another program', async () => {
    const root = loadLmdb().open({ path: join(dataDir, 'events'), noSubdir: false, overlappingSync: false });
    await root.put('anything', 1);
    await root.close();
    await expectNewLog(/not an event log/);
  });

  it('is left untouched if it has a newer format', async () => {
    const root = loadLmdb().open({
      path: join(dataDir, 'events'),
      encoding: 'binary',
      overlappingSync: false,
    });
    await root.put('origin', Buffer.from('{"format":2,"logId":"x","site":"lab"}'));
    await root.close();
    await expectUntouched(open, /in format 2/);
  });

  it.each([
    new Error('the process that checks it ended with SIGTERM'),
    new RangeError('Array buffer allocation failed'),
    Object.assign(new Error('no module'), { code: 'ERR_DLOPEN_FAILED' }),
  ])('is left untouched if the check fails with: $message', async (error) => {
    await written();
    const inspect = () => Promise.reject(error);
    await expectUntouched(() => open('lab', { inspect }), error.message);
  });

  it.each([16, 24, 40, 63])(
    'is quarantined at its size if bit %d of its last page number flips',
    async (bit) => {
      await written();
      const bytes = flipLastPageBit(bit);
      await expectNewLog(/declares \d+ pages/);
      expect(readFileSync(join(warnings[0]?.aside ?? '', 'data.mdb')).equals(bytes)).toBe(true);
    },
  );

  it('is quarantined if a flag of its free list would crash the first write', async () => {
    await written();
    flipHeaderBit(52, 2);
    await expectNewLog(/free list/);
  });

  it('keeps its events if only unused pages are missing from its end', async () => {
    const logId = await written();
    flipLastPageBit(9);
    expect(await open()).toMatchObject({ logId, last: 500 });
  });

  it.each([9, 24])(
    'is left untouched if it is in use and bit %d of its last page number flips',
    async (bit) => {
      await written();
      await open();
      flipLastPageBit(bit);
      await expectUntouched(open, /open in another process/);
    },
  );

  it.each([0.9, 0.5, 0.1])('is quarantined if it was truncated to %d of its length', async (part) => {
    await written();
    truncateSync(file(), Math.floor((usedBytes(file()) * part) / 4096) * 4096);
    await expectNewLog(/./);
  });

  it('is quarantined if a file is in place of its folder', async () => {
    writeFileSync(join(dataDir, 'events'), 'a file');
    await expectNewLog(/ENOTDIR/);
  });

  it('cannot be opened twice', async () => {
    await open();
    await expect(open()).rejects.toThrow(/open in another process; stop that one first$/);
    expect(warnings).toEqual([]);
  });

  it('cannot be opened until another process that has it open is killed', async () => {
    const logId = await written();
    const script =
      "import { open } from 'lmdb'; const root = open({ path: process.argv[1], noSubdir: false," +
      " encoding: 'binary', overlappingSync: false }); root.get('origin'); console.log('open');" +
      ' setInterval(() => {}, 1000);';
    const args = ['--input-type=module', '-e', script, join(dataDir, 'events')];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    const ended = new Promise((resolve) => child.once('exit', resolve));
    try {
      await new Promise((resolve) => child.stdout.once('data', resolve));
      await expect(open()).rejects.toThrow(/open in another process/);
    } finally {
      child.kill('SIGKILL');
      await ended;
    }
    expect((await open()).logId).toBe(logId);
  });
});
