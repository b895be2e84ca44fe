// Refuses a provisioner that is too old for this client. Such a provisioner ignores the fields that it does not know, so a
// filter could select every node.

import { status } from '@grpc/grpc-js';
import { MemberState } from '../shared/gen/slipway/provisioner/v1/cluster.ts';
import type { GetStatusResponse } from '../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RpcError } from '../shared/grpc/errors.ts';
import { isOldRelease, oldestRelease } from '../shared/model/oldest-release.ts';

export const tooOldReason = 'PROVISIONER_TOO_OLD';

const advice = `upgrade the services to ${oldestRelease} or later, or use the command or client of their release`;

/**
 * Every live member of a cluster counts, because it can execute a forwarded call or take a change over.
 *
 * @throws RpcError UNIMPLEMENTED
 */
export function assertSupportedVersion(address: string, { version, cluster }: GetStatusResponse): void {
  if (isOldRelease(version)) throw tooOldError(`the provisioner at ${address}`, version);
  const member = cluster?.members.find(
    (each) => each.state !== MemberState.DOWN && isOldRelease(each.version),
  );
  if (member !== undefined)
    throw tooOldError(`member ${member.name} of the cluster at ${address}`, member.version);
}

function tooOldError(subject: string, version: string): RpcError {
  const message = `${subject} runs version ${version}, which is too old; ${advice}`;
  return new RpcError(status.UNIMPLEMENTED, message, { reason: tooOldReason });
}
