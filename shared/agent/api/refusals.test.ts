import { expect, test } from 'vitest';
import { RefusedError } from '../core/refusal.ts';
import { toRpcError } from './refusals.ts';

test('an invalid proof is not blamed on the connection, to which a proof is not bound', () => {
  const message = String(toRpcError(new RefusedError({ reason: 'PROOF_INVALID' })));
  expect(message).toContain('different provisioning secret');
  expect(message).not.toContain('connection');
});
