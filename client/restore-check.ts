// Keeps the context of a restored copy from changing the original, which has the same certificates and may have the same
// address.

import { status } from '@grpc/grpc-js';
import type { GetStatusResponse } from '../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../shared/grpc/errors.ts';
import type { ContextRestore } from './contexts.ts';

/** Returns undefined if the provisioner's store descends from the context's restore. */
export function whyOtherSite(
  { id, context }: ContextRestore,
  address: string,
  { restores }: GetStatusResponse,
): string | undefined {
  if (restores?.ids.includes(id)) return undefined;
  return `context ${context} and its directory are for a restored copy, but the provisioner at ${address} does not have that copy's store`;
}

/** @throws RpcError FAILED_PRECONDITION */
export function assertRestoredSite(
  restore: ContextRestore,
  address: string,
  answer: GetStatusResponse,
): void {
  const why = whyOtherSite(restore, address, answer);
  if (why === undefined) return;
  const message = `${why}. Nothing was changed. Use that site's own context and directory, or delete ${restore.file} to lift this limit`;
  throw new RpcError(status.FAILED_PRECONDITION, message, { reason: 'NOT_THE_RESTORED_SITE' });
}
