import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import {
  armor,
  Encrypter,
  generateHybridIdentity,
  generateX25519Identity,
  identityToRecipient,
} from 'age-encryption';
import { expect, test } from 'vitest';
import type { Chunks } from '../../files/streams.ts';
import { decrypt, encrypt, isEncrypted, isEncryptedBackup } from './encryption.ts';

const identity = await generateX25519Identity();
const recipient = await identityToRecipient(identity);
const chunkBytes = 64 << 10;
const tagBytes = 16;

function streamOf(bytes: Buffer, size = 10_000): Chunks {
  const length = Math.ceil(bytes.length / size);
  return Readable.from(
    Array.from({ length }, (_, index) => bytes.subarray(index * size, (index + 1) * size)),
  );
}

const encrypted = (bytes: Buffer, recipients = [recipient]) => buffer(encrypt(streamOf(bytes), recipients));
const decrypted = (bytes: Buffer, identities = [identity]) => buffer(decrypt(streamOf(bytes), identities));

test.each([0, 1, chunkBytes, chunkBytes + 1, 5 * chunkBytes])('restores %i bytes', async (size) => {
  const plaintext = randomBytes(size);
  expect((await decrypted(await encrypted(plaintext))).equals(plaintext)).toBe(true);
});

test('lets each recipient decrypt, also a post-quantum one', async () => {
  const hybrid = await generateHybridIdentity();
  const file = await encrypted(Buffer.from('a'), [recipient, await identityToRecipient(hybrid)]);
  for (const each of [identity, hybrid])
    expect(String(await decrypted(file, [await generateX25519Identity(), each]))).toBe('a');
});

test('distinguishes a missing identity, a wrong one and a passphrase', async () => {
  const file = await encrypted(Buffer.from('a'));
  await expect(decrypted(file, [])).rejects.toMatchObject({ reason: 'NO_IDENTITY' });
  await expect(decrypted(file, [await generateX25519Identity()])).rejects.toMatchObject({
    reason: 'WRONG_IDENTITY',
  });
  const encrypter = new Encrypter();
  encrypter.setPassphrase('open sesame');
  encrypter.setScryptWorkFactor(2);
  await expect(decrypted(Buffer.from(await encrypter.encrypt('a')))).rejects.toMatchObject({
    reason: 'UNSUPPORTED',
  });
});

test('rejects a file that is cut in its header, at a chunk boundary or in a chunk', async () => {
  const file = await encrypted(randomBytes(2 * chunkBytes));
  const payload = file.length - 2 * (chunkBytes + tagBytes);
  const boundary = payload + chunkBytes + tagBytes;
  const inHeader = Array.from({ length: payload + 2 }, (_, index) => index);
  for (const length of [...inHeader, boundary - 1, boundary, boundary + 1, file.length - 1])
    await expect(decrypted(file.subarray(0, length)), `${length}`).rejects.toMatchObject({
      reason: 'DAMAGED',
    });
});

test('rejects an altered marker, an altered payload and appended data', async () => {
  const file = await encrypted(randomBytes(chunkBytes));
  const flipped = (at: number) => Buffer.from(file.map((byte, index) => (index === at ? byte ^ 1 : byte)));
  for (const damaged of [flipped(30), flipped(1_000), Buffer.concat([file, Buffer.alloc(1)])])
    await expect(decrypted(damaged)).rejects.toMatchObject({ reason: 'DAMAGED' });
});

test('stops reading a header that does not end', async () => {
  async function* endless(): Chunks {
    yield Buffer.from('age-encryption.org/v1\n');
    for (;;) yield Buffer.from('-> a\n\n'.repeat(10_000));
  }
  await expect(buffer(decrypt(endless(), [identity]))).rejects.toMatchObject({ reason: 'DAMAGED' });
});

test('reads armor as editors save it, and rejects incomplete or extended armor', async () => {
  const plaintext = randomBytes(chunkBytes);
  const text = armor.encode(await encrypted(plaintext));
  for (const saved of [text, text.trimEnd(), `\ufeff\r\n${text.replaceAll('\n', '\r\n')}\r\n`]) {
    expect(await isEncrypted(streamOf(Buffer.from(saved)))).toBe(true);
    expect((await decrypted(Buffer.from(saved))).equals(plaintext)).toBe(true);
  }
  const withJunk = `${text.slice(0, 500)}*${text.slice(500)}`;
  for (const damaged of [text.slice(0, -5), text.replace(/-----END.*/, ''), `${text}more`, withJunk])
    await expect(decrypted(Buffer.from(damaged))).rejects.toMatchObject({ reason: 'DAMAGED' });
});

test("tells a backup from the user's other age files", async () => {
  const encrypter = new Encrypter();
  encrypter.addRecipient(recipient);
  expect(isEncryptedBackup(Buffer.from(await encrypter.encrypt('a')))).toBe(false);
  expect(isEncryptedBackup(await encrypted(Buffer.from('a')))).toBe(true);
});

test('reads only a few chunks ahead of a reader that waits', async () => {
  let chunks = 0;
  async function* source(): Chunks {
    for (; chunks < 1_000; chunks++) yield Buffer.alloc(chunkBytes);
  }
  for await (const _ of decrypt(encrypt(source(), [recipient]), [identity])) {
    await setTimeout(50);
    break;
  }
  expect(chunks).toBeLessThan(30);
});

test("passes on the source's system error", async () => {
  const error = Object.assign(new Error('EIO'), { syscall: 'read' });
  const file = await encrypted(randomBytes(8 * chunkBytes));
  async function* failing(): Chunks {
    yield file.subarray(0, -1);
    throw error;
  }
  await expect(buffer(decrypt(failing(), [identity]))).rejects.toBe(error);
  await expect(buffer(encrypt(failing(), [recipient]))).rejects.toBe(error);
});
