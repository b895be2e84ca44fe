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
  ['0.6.0', undefined, true],
  ['0.7.0', undefined, false],
  ['0.1.0', true, false],
  ['2.0.0', false, true],
])(
  'reads the version %s with the stored flag %s as an old agent: %s',
  (version, nodeSupportsEcKeys, isOld) => {
    const stored = { ...storedFields(false), nodeSupportsEcKeys, inventory: { ...input.inventory, version } };
    const encoded = deflateRawSync(JSON.stringify(stored)).toString('base64');
    expect(unpackInput(encoded, input)?.nodeHasOldAgent).toBe(isOld);
  },
);
