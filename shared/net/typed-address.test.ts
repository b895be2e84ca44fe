import { expect, test } from 'vitest';
import { normaliseAddress } from './typed-address.ts';

test.each([
  ['host', 'host:7412'],
  [' 10.0.0.1\u00a0', '10.0.0.1:7412'],
  ['[::1]', '[::1]:7412'],
  ['fd00::1', '[fd00::1]:7412'],
  ['https://host:1/', 'host:1'],
  ['GRPC://[::1]', '[::1]:7412'],
  ['dns:///host:1', 'host:1'],
])('%j is %s', (text, address) => {
  expect(normaliseAddress(text, 7412)).toBe(address);
});

test.each([
  ['https://host:1/path', 'is not a valid host name'],
  ['a:1,b:2', 'is not a valid host name'],
  ['a:1 b:2', 'is not a valid host name'],
  ['10.0.0.1:7412:7412', 'is not a valid host name'],
  ['::1:7412', 'in brackets'],
  ['7412', 'write one host:port'],
  ['host:0', 'port 0'],
])('%j is rejected: %s', (text, cause) => {
  expect(() => normaliseAddress(text, 7412)).toThrow(cause);
});
