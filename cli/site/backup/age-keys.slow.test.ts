import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateHybridIdentity, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { UsageError } from '../../command-error.ts';
import { mixedRecipientsWarning, readIdentities, readRecipients } from './age-keys.ts';

const identity = await generateX25519Identity();
const otherIdentity = await generateX25519Identity();
const recipient = await identityToRecipient(identity);
const otherRecipient = await identityToRecipient(otherIdentity);
const terminal = { env: {}, readInput: async () => identity };

function fileWith(content: string | Buffer, name = 'keys'): string {
  const path = join(temporaryDirectory(), name);
  writeFileSync(path, content);
  return path;
}

async function expectRefusal(reading: Promise<unknown>, message: string): Promise<void> {
  const error = await reading.catch((cause: unknown) => cause);
  expect(error).toBeInstanceOf(UsageError);
  expect(String(error)).toContain(message);
  expect(String(error).toUpperCase()).not.toContain(identity.slice(20, 40));
}

test('combines the recipients of options and files, without duplicates', async () => {
  const file = fileWith(`\ufeff# ann\r\n${recipient}\r\n\r\n  ${otherRecipient} `);
  const options = { recipient: [recipient], recipientsFile: [file] };
  expect(await readRecipients(options, terminal)).toEqual([recipient, otherRecipient]);
  expect(await readRecipients({}, terminal)).toEqual([]);
});

test.each([
  ['is empty', ''],
  ['is a secret key', identity],
  ['is a secret key', `# public key: ${recipient}\n${identity.toLowerCase()}`],
  ['is an SSH or PEM key, which is not supported', 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 ann'],
  ['belongs to an age plugin', `age1yubikey1${'q'.repeat(59)}`],
  ['Passphrases are not supported', 'open sesame'],
  ['is not a valid age key', recipient.slice(0, -1)],
  // A point of low order, with a valid checksum.
  ['is not a valid age key', 'age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq5cu47z'],
])('rejects a recipient with "%s", and does not quote it', async (message, text) => {
  await expectRefusal(readRecipients({ recipient: [recipient, text] }, terminal), message);
});

test.each([
  ['key 1 in', `# public key: ${recipient}\n${identity}\n`],
  ['has only comments', '# nobody\n'],
  ['is empty', ''],
])('rejects a recipients file with "%s"', async (message, content) => {
  await expectRefusal(readRecipients({ recipientsFile: [fileWith(content)] }, terminal), message);
});

test('accepts 100 recipients, and no more', async () => {
  const all = await Promise.all(
    Array.from({ length: 101 }, () => generateX25519Identity().then(identityToRecipient)),
  );
  expect(await readRecipients({ recipient: all.slice(1) }, terminal)).toHaveLength(100);
  await expectRefusal(readRecipients({ recipient: all }, terminal), 'the limit is 100');
});

test.each(['utf8', 'utf16le'] as const)(
  'reads an identity file in %s as people save it',
  async (encoding) => {
    const text = `\ufeff# created: today\r\nPublic key: ${recipient}\r\n${identity}\r\n\r\n${otherIdentity}`;
    const file = fileWith(Buffer.from(text, encoding));
    expect(await readIdentities([file], terminal)).toEqual([identity, otherIdentity]);
  },
);

test.each(['-', '/dev/stdin'])('reads identities from standard input for %s', async (name) => {
  expect(await readIdentities([name, fileWith(otherIdentity)], terminal)).toEqual([identity, otherIdentity]);
});

test.each([
  ['is a public key', recipient],
  ['is not a valid age key', identity.slice(0, -1)],
  ['is not an age identity', identity.toLowerCase()],
  ['passphrases are not supported', 'age-encryption.org/v1\n-> scrypt a 18\n'],
  ['is an SSH key', '-----BEGIN OPENSSH PRIVATE KEY-----\n'],
  ['the limit is 1048576', `${identity}\n${'#'.repeat(2 ** 20)}`],
])('rejects an identity file with "%s", and does not quote it', async (message, content) => {
  await expectRefusal(readIdentities([fileWith(content)], terminal), message);
});

test("does not quote a secret key that is given as a file's name", async () => {
  await expectRefusal(readIdentities([identity], terminal), 'takes the name of a file');
  await expectRefusal(readRecipients({ recipientsFile: [identity] }, terminal), 'takes the name of a file');
});

test.each(['age-secret-key-2027.txt', 'AGE-PLUGIN-notes', otherIdentity])(
  'reads an existing file whose name looks like a key: %#',
  async (name) => {
    expect(await readIdentities([fileWith(identity, name)], terminal)).toEqual([identity]);
    const recipientsFile = [fileWith(recipient, name)];
    expect(await readRecipients({ recipientsFile }, terminal)).toEqual([recipient]);
  },
);

test('warns only about a mix of post-quantum and classic recipients', async () => {
  const hybrid = await identityToRecipient(await generateHybridIdentity());
  expect(mixedRecipientsWarning([hybrid, recipient])).toContain('1 classic recipient');
  for (const recipients of [[], [hybrid], [recipient, otherRecipient]])
    expect(mixedRecipientsWarning(recipients)).toBeUndefined();
});
