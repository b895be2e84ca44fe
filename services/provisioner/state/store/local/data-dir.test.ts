import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { prepareDataDir } from './data-dir.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'slipway-data-dir-'));
});

afterEach(() => rmSync(folder, { recursive: true }));

describe('data_dir', () => {
  it('is created with its parents, and reused if it exists', async () => {
    const wanted = join(folder, 'a/b/c');
    await prepareDataDir(wanted);
    expect(existsSync(wanted)).toBe(true);
    await prepareDataDir(wanted);
  });

  it('is rejected if a parent is a file', async () => {
    writeFileSync(join(folder, 'file'), '');
    await expect(prepareDataDir(join(folder, 'file/data'))).rejects.toThrow(
      /data_dir .* cannot be written to.*uid \d+.* including its files$/,
    );
  });

  it.skipIf(!existsSync('/proc'))('is rejected without hanging if folders cannot be created', async () => {
    await expect(prepareDataDir('/proc/x/y')).rejects.toThrow(/data_dir \/proc\/x\/y cannot be written to/);
  });
});
