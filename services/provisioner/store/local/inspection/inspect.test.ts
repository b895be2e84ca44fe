import { mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, truncateSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { FakeClock } from '../../../../../test/support/fakes/fake-clock.js';
import { usedBytes } from '../../../../../test/support/log-file.js';
import { eventRecord } from '../../record.js';
import { openStore } from '../open.js';
import { isDamage } from '../origin.js';
import { inspect } from './inspect.js';

const pageBytes = 4_096;
let dataDir: string;
let folder: string;

beforeEach(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'slipway-inspect-'));
  folder = join(dataDir, 'events');
  const log = { warn: () => {}, info: () => {} };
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
    expect(await inspect(folder, 'lab')).toEqual({ kind: 'SOUND' });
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
      kind: 'UNUSABLE',
      why: 'it belongs to site lab, not another',
    });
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

  it.each(['EACCES', 'ENOSPC', 'EMFILE', 13, 5, -30792])('is false for %s', (code) => {
    expect(isDamage(withCode(code))).toBe(false);
  });

  it('is false for an exhausted quota, which Node.js has no error name for', () => {
    const error = Object.assign(withCode('Unknown system error -122'), { errno: -122 });
    expect(isDamage(error)).toBe(false);
  });
});
