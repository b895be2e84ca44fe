import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { inputFor } from '../../../../test/support/plans.ts';
import { packInput, unpackInput } from './stored-input.ts';

const input = inputFor('n1');

function storedFields(nodeHasOldAgent: boolean) {
  return JSON.parse(
    `${inflateRawSync(Buffer.from(packInput({ ...input, nodeHasOldAgent }) ?? '', 'base64'))}`,
  );
}

test('stores the flags without which a member of 0.7.0 would refuse the node', () => {
  expect(storedFields(false)).toMatchObject({
    nodeSupportsNamedCertificates: true,
    nodeSupportsSecrets: true,
    nodeSupportsEcKeys: true,
  });
});

test.each([
  [undefined, undefined],
  [true, false],
  [false, true],
])('reads the stored flag %s as an old agent: %s, and stores it again', (nodeSupportsEcKeys, isOld) => {
  const encoded = deflateRawSync(JSON.stringify({ ...storedFields(false), nodeSupportsEcKeys }));
  const unpacked = unpackInput(encoded.toString('base64'), input) ?? expect.fail();
  expect(unpacked.nodeHasOldAgent).toBe(isOld);
  expect(unpackInput(packInput(unpacked) ?? '', input)?.nodeHasOldAgent).toBe(isOld);
});
