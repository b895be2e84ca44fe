import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { EventFilter } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { NodeFilter } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { invalidField, RpcError } from '../../shared/grpc/errors.ts';
import { snakeCase } from '../../shared/text.ts';
import { toCommandError } from './failure.ts';
import type { Target } from './options.ts';

function messageFor(
  target: Partial<Target>,
  error = new RpcError(status.UNAVAILABLE, 'connection refused'),
): string {
  const defaults = {
    peer: 'provisioner',
    addresses: ['127.0.0.1:7420'],
    tls: undefined,
    timeoutMs: 5,
  } as const;
  return toCommandError(error, { ...defaults, ...target }).message;
}

test('suggests the address option if the default address is unreachable', () => {
  expect(messageFor({})).toBe(
    'cannot reach the provisioner at 127.0.0.1:7420: connection refused; to use another address, set --provisioner or ' +
      'SLIPWAY_PROVISIONER',
  );
  expect(messageFor({ peer: 'discovery', addresses: ['127.0.0.1:7412'] })).toMatch(
    /--discovery or SLIPWAY_DISCOVERY$/,
  );
  expect(messageFor({ addresses: ['10.0.0.7:7420'] })).toMatch(/connection refused$/);
});

test('escapes terminal control sequences in a service error', () => {
  expect(messageFor({}, new RpcError(status.FAILED_PRECONDITION, 'n1 says \u001b[2J\u009b1m'))).toBe(
    'n1 says \\u{1b}[2J\\u{9b}1m',
  );
});

test.each([
  ['TLS: certificate has expired', 'slipway certs renew'],
  ['TLS: self-signed certificate in certificate chain', 'slipway operator add'],
])('answers "%s" with "%s" instead of the address option', (cause, advice) => {
  const message = messageFor({}, new RpcError(status.UNAVAILABLE, cause));
  expect([message.includes(advice), message.includes('--provisioner')]).toEqual([true, false]);
});

test.each([
  ['filter.findings.0', '--finding'],
  ['filter.data.12.column', '--data'],
  ['identity_prefix', '--prefix'],
  ['page_token', 'page_token'],
])('reports the invalid field %s as %s', (field, name) => {
  expect(messageFor({}, invalidField(field, 'is \u001b'))).toBe(`${name}: is \\u{1b}`);
});

test('has a name for every field of the filters', () => {
  for (const field of Object.keys({ ...NodeFilter.create(), ...EventFilter.create() }))
    expect(messageFor({}, invalidField(`filter.${snakeCase(field)}`, 'is wrong'))).not.toContain('filter.');
});

test('advises no flag to a command that lacks it', () => {
  expect(messageFor({ hasFlags: false })).toMatch(/set SLIPWAY_PROVISIONER$/);
  expect(messageFor({ hasFlags: false }, new RpcError(status.DEADLINE_EXCEEDED, ''))).toMatch(/within 5ms$/);
});
