import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { Canary, findLeaks } from './leak-detection.ts';

const text = Canary.text('a text');
const key = new Canary('a key', randomBytes(32));

test.for([
  ['verbatim', (bytes: Buffer) => bytes],
  ['in part', (bytes: Buffer) => bytes.subarray(3, 19)],
  ['in JSON', (bytes: Buffer) => JSON.stringify({ value: [...bytes] })],
  ['in hex', (bytes: Buffer) => bytes.toString('hex')],
  ['in upper case hex', (bytes: Buffer) => bytes.toString('hex').toUpperCase()],
  [
    "in Node's Buffer notation",
    (bytes: Buffer) => `<Buffer ${bytes.toString('hex').replaceAll(/../g, '$& ')}>`,
  ],
  ['in base64', (bytes: Buffer) => bytes.toString('base64')],
  ['within base64', (bytes: Buffer) => Buffer.concat([Buffer.from('ab'), bytes]).toString('base64')],
  [
    'within a token',
    (bytes: Buffer) => `x.${Buffer.concat([Buffer.from('a'), bytes]).toString('base64url')}.`,
  ],
  ['in base64, in lines', (bytes: Buffer) => bytes.toString('base64').replaceAll(/.{20}/g, '$&\n')],
  ['in a URL', (bytes: Buffer) => encodeURIComponent(bytes.toString('base64'))],
] as const)('finds a secret %s', ([, encode]) => {
  for (const canary of [text, key]) {
    const content = Buffer.concat([
      Buffer.from('before '),
      Buffer.from(encode(canary.bytes)),
      Buffer.from(' after'),
    ]);
    expect(findLeaks([text, key], [{ name: 'a log', content }])).toEqual([`${canary.name} is in a log`]);
  }
});

test('finds a text secret in JSON and in a URL', () => {
  const encoded = [JSON.stringify(`"${text.text}"`), encodeURIComponent(`<${text.text}>`)];
  for (const content of encoded) expect(findLeaks([text], [{ name: 'a log', content }])).toHaveLength(1);
});
