import { describe, expect, test } from 'vitest';
import { resolveTarget } from './options.ts';

const tls = { tlsCert: 'c.pem', tlsKey: 'k.pem', tlsCa: 'ca.pem' };
const variables = { SLIPWAY_TLS_CERT: 'C.pem', SLIPWAY_TLS_KEY: 'K.pem', SLIPWAY_TLS_CA: 'CA.pem' };

function target(
  options: object,
  env: Record<string, string> = {},
  peer: 'provisioner' | 'discovery' = 'provisioner',
) {
  return resolveTarget(peer, { timeout: 5, ...options }, { env, err: () => {} });
}

describe('the service address', () => {
  test.each([
    ['provisioner', {}, {}, '127.0.0.1:7420'],
    ['discovery', {}, {}, '127.0.0.1:7412'],
    ['provisioner', {}, { SLIPWAY_PROVISIONER: 'p:1' }, 'p:1'],
    ['provisioner', { provisioner: 'q:2' }, { SLIPWAY_PROVISIONER: 'p:1' }, 'q:2'],
    ['discovery', { discovery: '[::1]:3' }, {}, '[::1]:3'],
    ['provisioner', { provisioner: 'p' }, {}, 'p:7420'],
    ['provisioner', {}, { SLIPWAY_PROVISIONER: 'a:1, b' }, 'a:1,b:7420'],
    ['discovery', {}, { SLIPWAY_DISCOVERY: 'https://d' }, 'd:7412'],
  ] as const)('%s, %j, %j: %s', (peer, options, env, address) => {
    expect(target({ ...tls, ...options }, env, peer)).toMatchObject({
      addresses: address.split(','),
      timeoutMs: 5,
    });
  });

  test.each([
    [{ provisioner: 'https://p/path' }, {}, '--provisioner: '],
    [{ provisioner: 'p:0' }, {}, '--provisioner: p:0: port 0 cannot be dialled'],
    [{}, { SLIPWAY_PROVISIONER: 'a:1,b:0' }, 'SLIPWAY_PROVISIONER: b:0: port 0'],
  ])('rejects %j with environment %j', (options, env, expected) => {
    expect(() => target({ ...tls, ...options }, env)).toThrow(expected);
  });

  test('rejects several discovery addresses', () => {
    expect(() => target(tls, { SLIPWAY_DISCOVERY: 'a:1,b:1' }, 'discovery')).toThrow(
      'SLIPWAY_DISCOVERY lists several addresses',
    );
  });
});

describe('the TLS settings', () => {
  test.each([
    [tls, variables, { cert: 'c.pem', key: 'k.pem', ca: 'ca.pem' }],
    [{}, variables, { cert: 'C.pem', key: 'K.pem', ca: 'CA.pem' }],
    [{ tlsCert: 'c.pem' }, variables, { cert: 'c.pem', key: 'K.pem', ca: 'CA.pem' }],
    [{ insecure: true }, variables, undefined],
    [{}, { ...variables, SLIPWAY_TLS_MODE: 'insecure' }, undefined],
    [tls, { SLIPWAY_TLS_MODE: 'insecure' }, { cert: 'c.pem', key: 'k.pem', ca: 'ca.pem' }],
  ])('resolves %j with environment %j', (options, env, expected) => {
    expect(target(options, env).tls).toEqual(expected);
  });

  test.each([
    [{}, 'a client certificate is required'],
    [{ tlsCert: 'c.pem', tlsCa: 'ca.pem' }, '--tls-key must also be set (or SLIPWAY_TLS_KEY)'],
    [{ tlsCert: 'c.pem' }, '--tls-key and --tls-ca must also be set (or SLIPWAY_TLS_KEY and SLIPWAY_TLS_CA)'],
  ])('rejects %j', (options, expected) => {
    expect(() => target(options)).toThrow(expected);
  });
});
