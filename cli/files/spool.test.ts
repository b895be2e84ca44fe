import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { ignoreErrors } from '../../shared/errors.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { Spool } from './spool.ts';

test('returns each part, also after one was discarded', async () => {
  const parts = [randomBytes(5), Buffer.alloc(0), randomBytes(1_200_000)];
  await Spool.use(join(temporaryDirectory(), 'spool'), async (spool) => {
    for (const part of parts) {
      spool.append(Buffer.from('discarded'));
      spool.discardPart();
      const added = await spool.add([part.subarray(0, 3), part.subarray(3)]);
      expect((await buffer(added.read())).equals(part)).toBe(true);
    }
  });
});

test('has no name, and writes neither plaintext nor the same ciphertext twice', async () => {
  const directory = temporaryDirectory();
  const secret = Buffer.from('a private key of the site');
  await Spool.use(join(directory, 'spool'), async (spool) => {
    await spool.add([secret]);
    await spool.add([secret]);
    const descriptors = readdirSync('/proc/self/fd').map((name) => join('/proc/self/fd', name));
    const open = descriptors.find((path) => ignoreErrors(() => readlinkSync(path))?.startsWith(directory));
    const stored = readFileSync(open ?? '');
    expect(readdirSync(directory)).toEqual([]);
    expect(stored).toHaveLength(2 * secret.length);
    expect(stored.includes(secret)).toBe(false);
    expect(stored.subarray(0, secret.length)).not.toEqual(stored.subarray(secret.length));
  });
});
