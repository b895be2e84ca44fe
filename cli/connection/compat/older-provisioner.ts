// Recognises provisioners of 0.6.0 or older, which lack features that the command needs. Remove it when the command stops
// supporting those provisioners.

import { MemberState } from '../../../shared/gen/slipway/provisioner/v1/cluster.ts';
import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';

/** Names a provisioner that is older than 0.6.0, and therefore stores no changes. */
export function provisionerWithoutChanges(status: GetStatusResponse): string | undefined {
  return findProvisioner(status, /^0\.[0-5]\./);
}

/** Returns false if a provisioner is older than 0.7.0, and therefore does not compare its nodes with a restored store. */
export function comparesNodes(status: GetStatusResponse): boolean {
  return findProvisioner(status, /^0\.[0-6]\./) === undefined;
}

/** Any live member counts, because the command can reconnect to it. */
function findProvisioner({ version, cluster }: GetStatusResponse, versions: RegExp): string | undefined {
  const member = cluster?.members.find(
    (each) => each.state !== MemberState.DOWN && versions.test(each.version),
  );
  if (member !== undefined) return `member ${member.name} runs version ${member.version}`;
  return versions.test(version) ? `the provisioner runs version ${version}` : undefined;
}
