import { expect, test } from 'vitest';
import { CrashingFiles } from '../../../test/support/fakes/crashing-files.ts';
import { StartError } from '../../process/start-error.ts';
import { NodeKey } from './node-key.ts';

const path = '/state/node-key.json';
const enrolment = { site: 'lab', isBound: true, caSha256: 'a'.repeat(64), caKeySha256: '' };

async function enrolled() {
  const files = new CrashingFiles();
  const key = await NodeKey.open(files, '/state', 'n1');
  await key.save(enrolment);
  return { files, key };
}

test('keeps the key and the enrolment in a private file across a power cut', async () => {
  const { files, key } = await enrolled();
  files.reboot(() => 0);
  expect(await NodeKey.open(files, '/state', 'n1')).toMatchObject({
    fingerprint: key.fingerprint,
    enrolment,
  });
  expect(await files.mode(path)).toBe(0o600);
});

test('another name gets a new key and no enrolment', async () => {
  const { files, key } = await enrolled();
  const other = await NodeKey.open(files, '/state', 'n2');
  expect(other.fingerprint).not.toBe(key.fingerprint);
  expect(await NodeKey.read(files, '/state')).toMatchObject({
    fingerprint: other.fingerprint,
    enrolment: undefined,
  });
});

test.each([
  ['empty', () => ''],
  ['cut short', (text: string) => text.slice(0, -20)],
  ['from a newer version', (text: string) => text.replace('"format":1', '"format":2')],
])('a file that is %s is neither replaced nor quoted', async (_, damage) => {
  const { files } = await enrolled();
  const text = damage(String(await files.read(path)));
  await files.write(path, text, 0o600);
  const error = await NodeKey.open(files, '/state', 'n1').catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(StartError);
  expect(error).toHaveProperty('message', expect.stringContaining(path));
  expect(String(error)).not.toMatch(/[0-9a-f]{16}/);
  expect(String(await files.read(path))).toBe(text);
});

test('reads a restored file that has a byte order mark and CRLF', async () => {
  const { files, key } = await enrolled();
  await files.write(path, `\uFEFF${String(await files.read(path)).trim()}\r\n`, 0o600);
  expect((await NodeKey.open(files, '/state', 'n1')).fingerprint).toBe(key.fingerprint);
});
