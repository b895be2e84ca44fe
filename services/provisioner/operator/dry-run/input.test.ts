import { describe, expect, test } from 'vitest';
import type { Identity } from '../../../../shared/model/identity.ts';
import { encodeInput } from '../../content/helper/input.ts';
import type { Inventory } from '../../model/inventory.ts';
import { InputError, readInput } from './input.ts';

const inventory: Inventory = {
  version: '1.2.3',
  upgradable: true,
  agents: [],
  classes: [],
  collectives: [],
  mainCollective: '',
  dataPlugins: [],
  machinesJson: '[]',
  factsJson: '{}',
};

describe('readInput', () => {
  test('extracts the node details from an encoded helper input', () => {
    const key = { publicKey: Buffer.alloc(32, 0xab), signature: Buffer.alloc(64), directory: '/etc' };
    const input = encodeInput({
      identity: 'n1.example.net' as Identity,
      key,
      inventory,
      claimsJson: '{"chpd":true}',
    });
    expect(readInput(input)).toEqual({
      identity: 'n1.example.net',
      publicKey: 'ab'.repeat(32),
      version: '1.2.3',
      upgradable: true,
      provisioningByDefault: true,
    });
  });

  test.each([
    '{}',
    '{"identity":null,"ed25519_pubkey":null,"inventory":null,"jwt":null}',
    '{"identity":1,"ed25519_pubkey":"x","inventory":"{","jwt":[]}',
    '{"inventory":"[]"}',
    '{"inventory":{"version":"1.0"}}',
  ])('uses defaults for missing or invalid fields: %s', (input) => {
    expect(readInput(input)).toEqual({
      identity: '',
      publicKey: undefined,
      version: '',
      upgradable: false,
      provisioningByDefault: false,
    });
  });

  test.each([
    ['', 'line 1, column 1: unexpected end of the text'],
    ['{\n"a":}', 'line 2, column 5: expected a JSON value'],
    ['[]', 'expected an object, got an array'],
    ['"x"', 'expected an object, got a string'],
    ['null', 'expected an object, got null'],
    ['true', 'expected an object, got true or false'],
    ['1', 'expected an object, got a number'],
    ['\ufeff{}', 'line 1, column 1: a byte order mark is not allowed'],
  ])('rejects an input that is not a JSON object: %o', (input, message) => {
    expect(() => readInput(input)).toThrow(new InputError(message));
  });
});
