import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { encodings } from '../../test/support/text-encodings.ts';
import { decodeText, readTextFile, readTextFileAsync, TextFileError } from './text-file.ts';

describe('decodeText', () => {
  const lines = ['# A comment', 'site: Zürich', 'workers: 4', ''];

  it.each(Object.entries(encodings))('gives the same YAML and secrets for %s', (_name, encode) => {
    expect(parse(decodeText(encode(lines.join('\n'))))).toEqual({ site: 'Zürich', workers: 4 });
    const secrets = decodeText(encode('nëw\nold\n'), { secret: true });
    expect(secrets.trim().split(/\r?\n/)).toEqual(['nëw', 'old']);
  });

  it('removes the byte order marks of concatenated files', () => {
    expect(decodeText(Buffer.from('\ufeffone\n\ufefftwo\n'))).toBe('one\ntwo\n');
  });

  it('reads a secret of random bytes as UTF-8, even if it starts like UTF-16 or contains CR', async () => {
    const starts = fc.constantFrom([0x41, 0], [0, 0x41], [0x41, 0x0d]);
    const property = fc.property(starts, fc.uint8Array({ minLength: 30, maxLength: 31 }), (start, rest) => {
      const bytes = Buffer.from([...start, ...rest]);
      expect(decodeText(bytes, { secret: true })).toBe(bytes.toString('utf8'));
    });
    await fc.assert(property, { seed: 1, numRuns: 500 });
    const marked = Buffer.from('fffe01d8410007', 'hex');
    expect(decodeText(marked, { secret: true })).toBe(marked.toString('utf8'));
  });

  it('rejects invalid bytes only on request', () => {
    const bytes = Buffer.from('# Zürich', 'latin1');
    expect(decodeText(bytes)).toBe('# Z\ufffdrich');
    expect(() => decodeText(bytes, { strictEncoding: true })).toThrow(TextFileError);
  });
});

describe.each([
  ['readTextFile', async (...args: Parameters<typeof readTextFile>) => readTextFile(...args)],
  ['readTextFileAsync', readTextFileAsync],
])('%s', (_name, read) => {
  let folder: string;
  let path: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'slipway-text-'));
    path = join(folder, 'file');
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it('reads a file of exactly the limit through a symbolic link, and rejects a larger one', async () => {
    const text = 'abcdefghi\n'.repeat(5000);
    writeFileSync(path, text);
    symlinkSync(path, `${path}.link`);
    expect(await read(`${path}.link`, text.length)).toBe(text);
    await expect(read(path, text.length - 1)).rejects.toThrow('has 50000 bytes; the limit is 49999');
  });

  it('reads a pipe to its end', async () => {
    execFileSync('mkfifo', [path]);
    spawn('sh', ['-c', '{ echo one; echo two; } > "$0"', path]);
    expect(await read(path, 100)).toBe('one\ntwo\n');
  });

  it('stops reading an endless device at the limit', async () => {
    await expect(read('/dev/zero', 100_000)).rejects.toThrow('the limit is 100000 bytes');
  });

  it('rejects a pipe without blocking if a regular file is required', async () => {
    execFileSync('mkfifo', [path]);
    await expect(read(path, 100, { regularOnly: true })).rejects.toThrow('is not a regular file');
  });

  it('passes on the system error for a folder', async () => {
    await expect(read(folder, 100)).rejects.toMatchObject({ code: 'EISDIR' });
  });
});
