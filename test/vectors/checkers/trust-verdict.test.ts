import { expect, test } from 'vitest';
import { TrustError, type TrustFault } from '../../../shared/trust/trust-error.ts';
import { accepted, refusedFor } from './trust-verdict.ts';

function refusing(fault: TrustFault) {
  return () => {
    throw new TrustError(fault, 'refused');
  };
}

test('passes a refusal only for one of the expected faults', async () => {
  expect(await refusedFor(['EXPIRED', 'CLAIM'], refusing('CLAIM'))).toEqual({ kind: 'PASSED' });
  expect(await refusedFor(['EXPIRED'], refusing('CLAIM'))).toEqual({
    kind: 'FAILED',
    message: 'expected a refusal for EXPIRED, got one for CLAIM',
  });
});

test('accepts any fault except MALFORMED if the expected fault is unknown', async () => {
  expect(await refusedFor([], refusing('CLAIM'))).toMatchObject({ kind: 'PASSED' });
  expect(await refusedFor([], refusing('MALFORMED'))).toMatchObject({ kind: 'FAILED' });
});

test('fails on an unexpected acceptance or refusal', async () => {
  expect(await refusedFor(['EXPIRED'], async () => 'token')).toMatchObject({ kind: 'FAILED' });
  expect(await accepted(async () => 'token')).toEqual({ kind: 'PASSED' });
  expect(await accepted(refusing('CHAIN'))).toMatchObject({ kind: 'FAILED' });
});

test('rethrows errors other than TrustError', async () => {
  const breaking = () => {
    throw new TypeError('broken');
  };
  await expect(refusedFor(['MALFORMED'], breaking)).rejects.toThrow('broken');
  await expect(accepted(breaking)).rejects.toThrow('broken');
});
