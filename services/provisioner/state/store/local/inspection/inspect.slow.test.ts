import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import {
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../../../../test/support/fakes/fake-clock.ts';
import { usedBytes } from '../../../../../../test/support/log-file.ts';
import { eventRecord } from '../../record.ts';
import { openStore } from '../open.ts';
import { isDamage } from '../origin.ts';
import { inspect } from './inspect.ts';

const pageBytes = 4_096;
let dataDir: string;
let folder: string;

beforeEach(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'slipway-inspect-'));
  folder = join(dataDir, 'events');
  const log = silentLogger();
  const store = await openStore({ dataDir, site: 'lab', clock: new FakeClock(), log });
  const header = { type: 'HOST_QUEUED', runId: '', outcome: '' } as const;
  const added = Array.from({ length: 500 }, (_, n) =>
    eventRecord(n + 1, 0, { ...header, identity: `node-${n % 50}` }, Buffer.alloc(200)),
  );
  await store.write({ added, removed: [] });
  await store.close();
});

afterEach(() => rmSync(dataDir, { recursive: true }));

const file = () => join(folder, 'data.mdb');

function overwritePage(page: number): void {
  writeSync(openSync(file(), 'r+'), Buffer.alloc(pageBytes), 0, pageBytes, page * pageBytes);
}

/** Returns the numbers of the pages that contain events. */
function pagesWithEvents(): number[] {
  const bytes = readFileSync(file());
  const pages = Array.from({ length: bytes.length / pageBytes }, (_, page) => page);
  return pages.filter((page) =>
    bytes.subarray(page * pageBytes, (page + 1) * pageBytes).includes('HOST_QUEUED'),
  );
}

describe('the inspection of a log', () => {
  it('reports an intact log as sound', async () => {
    expect(await inspect(folder, 'lab')).toEqual({ kind: 'SOUND', damaged: [] });
  });

  it('detects an overwritten page', async () => {
    overwritePage(pagesWithEvents().at(-2) ?? 0);
    expect(await inspect(folder, 'lab')).toMatchObject({ kind: 'UNUSABLE' });
  });

  it('detects a file that was truncated and padded with zeros', async () => {
    const half = usedBytes(file()) / 2;
    const { length } = readFileSync(file());
    truncateSync(file(), half - (half % pageBytes));
    truncateSync(file(), length);
    expect(await inspect(folder, 'lab')).toMatchObject({ kind: 'UNUSABLE' });
  });

  it('rejects the log of another site and names both sites', async () => {
    expect(await inspect(folder, 'another')).toEqual({
      kind: 'FOREIGN',
      why: 'it belongs to site lab, not another; set site back to lab',
    });
  });

  const crash = { kind: 'CRASHED', why: 'reading it crashed with SIGABRT' } as const;

  it('ignores a crash that does not repeat', async () => {
    let reads = 0;
    const read = async () => (++reads === 1 ? crash : ({ kind: 'SOUND' } as const));
    expect(await inspect(folder, 'lab', read)).toEqual({ kind: 'SOUND' });
  });

  it('throws if the reader crashes on every log', async () => {
    await expect(inspect(folder, 'lab', async () => crash)).rejects.toThrow(/empty log.*SIGABRT/);
    expect(readdirSync(dataDir)).toEqual(['events']);
  });

  it.each(['SIGTERM', 'SIGINT', 'SIGKILL'] as const)('throws if the reader receives %s', async (signal) => {
    const started = ({ process: child }: { process: ChildProcess }) =>
      child.once('spawn', () => child.kill(signal));
    const listener = started as (message: unknown) => void;
    subscribe('child_process', listener);
    try {
      await expect(inspect(folder, 'lab')).rejects.toThrow(signal);
    } finally {
      unsubscribe('child_process', listener);
    }
  });

  it('throws if the file cannot be accessed', async () => {
    const elsewhere = join(dataDir, 'elsewhere');
    mkdirSync(join(elsewhere, 'data.mdb'), { recursive: true });
    await expect(inspect(elsewhere, 'lab')).rejects.toThrow(/directory/);
  });
});

describe('isDamage', () => {
  const withCode = (code: string | number) => Object.assign(new Error('no'), { code });

  it.each([-30796, -30797, -30793, 'ENOTDIR'])('is true for %s', (code) => {
    expect(isDamage(withCode(code))).toBe(true);
  });

  it.each(['EACCES', 'ENOSPC', 'EMFILE', 'ERR_MEMORY_ALLOCATION_FAILED', 13, 5, -30792])(
    'is false for %s',
    (code) => {
      expect(isDamage(withCode(code))).toBe(false);
    },
  );

  it('is false for an exhausted quota, which Node.js has no error name for', () => {
    const error = Object.assign(withCode('Unknown system error -122'), { errno: -122 });
    expect(isDamage(error)).toBe(false);
  });
});
