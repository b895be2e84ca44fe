// Streams a snapshot of the provisioner's store.

import { type ServiceError, status } from '@grpc/grpc-js';
import type { Transport } from '../../../client/transport.js';
import { BackupServiceService } from '../../../shared/gen/slipway/provisioner/v1/backup.js';
import { fromServiceError, RpcError } from '../../../shared/grpc/errors.js';

/**
 * Yields the parts of the snapshot. It tries the next address only before the first part.
 *
 * @param timeoutMs the longest wait for each part
 * @throws RpcError
 */
export async function* exportStore(transport: Transport, timeoutMs: number): AsyncGenerator<Buffer, void> {
  for (let untried = transport.addresses.length - 1; ; untried--) {
    const { address } = transport;
    // Cancelling emits an error, possibly after the loop has ended.
    const stream = transport.stream(address, BackupServiceService.exportStore, {}).on('error', () => {});
    const expire = () => stream.destroy(new RpcError(status.DEADLINE_EXCEEDED, 'no answer in time'));
    let timer = setTimeout(expire, timeoutMs);
    try {
      for await (const { data } of stream) {
        clearTimeout(timer);
        untried = 0;
        yield data;
        timer = setTimeout(expire, timeoutMs);
      }
      return;
    } catch (cause) {
      const error = cause instanceof RpcError ? cause : fromServiceError(cause as ServiceError);
      if (untried === 0) throw error;
      transport.failOver(address, error);
    } finally {
      clearTimeout(timer);
      stream.cancel();
    }
  }
}
