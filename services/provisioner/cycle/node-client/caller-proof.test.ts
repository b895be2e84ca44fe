import { expect, test } from 'vitest';
import { newBootId, newRunId, parseIdentity } from '../../../../shared/model/identity.ts';
import { proof } from '../../../../shared/trust/proof.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { Caller } from '../../model/node-agent.ts';
import { CallerProof } from './caller-proof.ts';

const certificate = 'ab'.repeat(32);

const caller: Caller = {
  identity: nameOf('n1.example.net'),
  bootId: newBootId(),
  challenge: Buffer.alloc(32, 7),
  runId: newRunId(),
  fence: 1n,
  secret: new Secret('s3cret'),
};

function nameOf(text: string) {
  const identity = parseIdentity(text);
  if (identity === undefined) throw new Error(`${text} is not a valid identity`);
  return identity;
}

function freshProof({ secret, identity, runId, challenge }: Caller, certificateSha256: string): string {
  return proof({ secret: secret?.reveal() ?? '', identity, runId, challenge, certificateSha256 });
}

test.each<[string, Partial<Caller>, string]>([
  ['nothing', {}, certificate],
  ['the fence', { fence: 2n }, certificate],
  ['the boot', { bootId: newBootId() }, certificate],
  ['the secret', { secret: new Secret('an older one') }, certificate],
  ['the secret to none', { secret: undefined }, certificate],
  ['the challenge', { challenge: Buffer.alloc(32, 8) }, certificate],
  ['the run', { runId: newRunId() }, certificate],
  ['the identity', { identity: nameOf('n2.example.net') }, certificate],
  ['the certificate', {}, 'cd'.repeat(32)],
])('the cached proof equals a fresh one after changing %s', (_, change, seen) => {
  const proofs = new CallerProof();
  const next = { ...caller, ...change };
  expect(proofs.of(caller, certificate)).toBe(freshProof(caller, certificate));
  expect(proofs.of(next, seen)).toBe(freshProof(next, seen));
  expect(proofs.of(caller, certificate)).toBe(freshProof(caller, certificate));
});

test('the proof is computed once for all calls of a run', () => {
  let revealed = 0;
  class Counted extends Secret {
    override reveal(): string {
      revealed++;
      return super.reveal();
    }
  }
  const proofs = new CallerProof();
  const counted = { ...caller, secret: new Counted('s3cret') };
  for (const fence of [1n, 2n, 3n]) proofs.of({ ...counted, fence }, certificate);
  expect(revealed).toBe(1);
});
