import { status } from '@grpc/grpc-js';
import { expect, test, vi } from 'vitest';
import { RpcError } from '../../../../shared/grpc/errors.ts';
import { callOwner } from './owner-call.ts';
import { PeerError } from './peers.ts';
import type { RoutedCall } from './routed-call.ts';

test('fails without a retry if the owner lacks the RPC', async () => {
  const refusal = new RpcError(status.UNIMPLEMENTED, 'unknown');
  const membership = {
    self: { instance: 'a' },
    owns: () => false,
    ownerOf: () => ({ instance: 'b', name: 'b' }),
  };
  const mayRetry = vi.fn(async () => false);
  const at = () => Promise.reject(new PeerError({ name: 'b', address: 'b:1' }, 'unknown', true, refusal));
  const call = { membership, cluster: { membership }, at, mayRetry } as unknown as RoutedCall;
  await expect(
    callOwner(call, { to: 'OWNER', changes: true, identity: () => 'web-1' }),
  ).rejects.toMatchObject({
    code: status.FAILED_PRECONDITION,
    reason: 'MEMBER_TOO_OLD',
  });
  expect(mayRetry).not.toHaveBeenCalled();
});
