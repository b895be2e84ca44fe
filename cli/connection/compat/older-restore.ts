// Recognises provisioners of 0.6.0 or older, which do not compare their nodes with a restored store. Remove it when the
// command stops supporting those provisioners.

import type { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';

export function comparesNodes({ version, cluster }: GetStatusResponse): boolean {
  const versions = [version, ...(cluster?.members ?? []).map((member) => member.version)];
  return !versions.some((each) => /^0\.[0-6]\./.test(each));
}
