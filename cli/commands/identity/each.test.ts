import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { CommandError } from '../../command-error.ts';
import { changeEach } from './each.ts';

test.each([
  [status.NOT_FOUND, 'cannot retire n1', 'slipway: cannot retire n1\n'],
  [status.UNAVAILABLE, 'no connection', 'slipway: n1: no connection\n'],
])('names the node once after status %i', async (code, message, expected) => {
  const send = () => Promise.reject(new CommandError(message, { cause: new RpcError(code, message) }));
  const err = vi.fn();
  await expect(
    changeEach([{ identity: 'n1' }], { send } as never, { timeout: 1 }, { err } as never),
  ).rejects.toThrow();
  expect(err.mock.calls).toEqual([[expected]]);
});
