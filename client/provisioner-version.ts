// Refuses a provisioner that is too old for this client. Such a provisioner ignores the fields that it does not know, so a
// filter could select every node.

import { status } from '@grpc/grpc-js';
import { MemberState } from '../shared/gen/slipway/provisioner/v1/cluster.ts';
import type { GetStatusResponse } from '../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../shared/grpc/errors.ts';

export const tooOldReason = 'PROVISIONER_TOO_OLD';

const unsupportedVersions = /^0\.[0-6]\./;
const advice = 'upgrade the services to 0.7.0 or later, or use the command or client of their release';

/**
 * Every live member of a cluster counts, because it can execute a forwarded call or take a change over.
 *
 * @throws RpcError UNIMPLEMENTED
 */
export function assertSupportedVersion(address: string, { version, cluster }: GetStatusResponse): void {
  if (unsupportedVersions.test(version)) throw tooOldError(`the provisioner at ${address}`, version);
  const member = cluster?.members.find(
    (each) => each.state !== MemberState.DOWN && unsupportedVersions.test(each.version),
  );
  if (member !== undefined)
    throw tooOldError(`member ${member.name} of the cluster at ${address}`, member.version);
}

function tooOldError(subject: string, version: string): RpcError {
  const message = `${subject} runs version ${version}, which is too old; ${advice}`;
  return new RpcError(status.UNIMPLEMENTED, message, { reason: tooOldReason });
}
