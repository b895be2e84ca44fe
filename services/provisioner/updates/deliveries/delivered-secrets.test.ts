import { expect, test } from 'vitest';
import { type Identity, newRunId } from '../../../../shared/model/identity.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import type { Delivery } from '../../model/delivery.ts';
import { DeliveredSecrets } from './delivered-secrets.ts';

const key = new Secret('key');
const identity = 'web-1' as Identity;

function deliver(secrets: DeliveredSecrets, password: string): Delivery {
  return {
    runId: newRunId(),
    hasSecrets: true,
    secrets: secrets.describe(key, identity, [{ name: 'pw', value: new Secret(password) }]),
    profile: 'web',
    revision: 'files1-secrets1',
    credentials: { helperSigns: false, ssldir: '' },
    digestKey: 'key',
    digests: {},
  };
}

function recall(
  secrets: DeliveredSecrets,
  delivery: Delivery,
  revision: string,
  current: Record<string, string>,
) {
  const listed = new Map(Object.entries(current).map(([name, value]) => [name, new Secret(value)]));
  const { values, isComplete } = secrets.recall(key, identity, [delivery], { revision, secrets: listed });
  return isComplete && values.map((value) => value.reveal());
}

test('knows a rotated value until the process restarts', () => {
  const secrets = new DeliveredSecrets();
  const delivery = deliver(secrets, 'old');
  expect(recall(secrets, delivery, 'files1-secrets2', { pw: 'new' })).toEqual(['old']);
  expect(recall(new DeliveredSecrets(), delivery, 'files1-secrets2', { pw: 'new' })).toBe(false);
  expect(recall(new DeliveredSecrets(), delivery, 'files1', {})).toBe(false);
});

test("finds an unchanged value after a restart, whatever became of other nodes' secrets", () => {
  const delivery = deliver(new DeliveredSecrets(), 'old');
  expect(recall(new DeliveredSecrets(), delivery, 'files2-secrets2', { pw: 'old', other: 'x' })).toEqual([
    'old',
  ]);
});

test('uses all values for the delivery of an older release, unless any has changed', () => {
  const delivery = { ...deliver(new DeliveredSecrets(), 'old'), secrets: undefined };
  expect(recall(new DeliveredSecrets(), delivery, 'files2-secrets1', { pw: 'old' })).toEqual(['old']);
  expect(recall(new DeliveredSecrets(), delivery, 'files2-secrets2', { pw: 'new' })).toBe(false);
});
