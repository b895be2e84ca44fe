import { createPublicKey } from 'node:crypto';
import { expect, test } from 'vitest';
import { type Identity, newRunId } from '../../model/identity.ts';
import { CertificateKeys } from './certificate-keys.ts';
import { type CsrWithKey, newCsr } from './own-keys.ts';
import type { Platform } from './platform.ts';

test('keeps one key per run, and installs only the latest', async () => {
  const generated: CsrWithKey[] = [];
  const keys = new CertificateKeys({
    identity: 'n1' as Identity,
    platform: {} as Platform,
    newCsr: async (...args) => generated[generated.push(await newCsr(...args)) - 1] as CsrWithKey,
  });
  const prepare = (runId = newRunId()) =>
    keys.prepare(runId, { tls: true, sshDirectory: '' }, new AbortController().signal);
  const runId = newRunId();
  expect(await prepare(runId)).toEqual(await prepare(runId));
  const publicKeyPem = generated[0]?.publicKeyPem ?? '';
  const file = { path: 'key.pem', content: Buffer.from(publicKeyPem), mode: 0o600, owner: '', group: '' };
  const { content } = keys.resolve(file);
  expect(`${content}`).toContain('BEGIN PRIVATE KEY');
  expect(createPublicKey(content).equals(createPublicKey(publicKeyPem))).toBe(true);
  await prepare();
  expect(() => keys.resolve(file)).toThrow('KEY_CHANGED');
});
