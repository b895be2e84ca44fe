import { expect, test } from 'vitest';
import { GetDeliveryResponse } from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { deliveryDetails } from './delivery.ts';

const details = (factsJson: string) =>
  deliveryDetails(GetDeliveryResponse.fromPartial({ delivery: { factsJson } }));

test('flattens nested facts, and escapes their control characters', () => {
  const facts = { os: { name: 'Debian\u001b' }, ips: ['::1', '10.0.0.1'], disks: [{ size: 4 }], none: null };
  expect(details(JSON.stringify(facts)).reported).toEqual([
    ['os.name', 'Debian\\u{1b}'],
    ['ips', '::1, 10.0.0.1'],
    ['disks.0.size', '4'],
    ['none', 'null'],
  ]);
});

test('bounds the number and the depth of facts, and shows none for invalid JSON', () => {
  const many = details(
    JSON.stringify(Object.fromEntries(Array.from({ length: 600 }, (_, n) => [`f${n}`, n]))),
  );
  expect([many.reported.length, many.deliveryNote]).toEqual([500, 'Only the first 500 facts are shown.']);
  expect(details(`${'['.repeat(2000)}${']'.repeat(2000)}`).reported).toEqual([['0.0.0.0.0.0.0.0', '…']]);
  expect(details('{').reported).toEqual([]);
});
