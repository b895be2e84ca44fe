// Finds the nodes of an update whose services need attention. An update succeeds although a dropped service could not be
// stopped or a hook was interrupted, and an undo does not repair a failed rollback.

import {
  FleetServiceService,
  ListNodeRecordsRequest,
} from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { CommandError } from '../command-error.js';
import type { Connection } from '../connection/connect.js';
import { extra, extraTimeoutMs } from '../connection/extra.js';

const findings = ['ROLLBACK_FAILED', 'SERVICE_NOT_STOPPED', 'SERVICE_UNVERIFIED'];
const maxNodes = 1_000;

/** Returns those of the nodes that have such a finding, or none if the provisioner does not answer or is too old. */
export async function withServiceFindings(
  call: Connection<unknown>['call'],
  identities: readonly string[],
): Promise<string[]> {
  if (identities.length === 0) return [];
  // A filter takes a limited number of names, so only a large rollout searches the whole fleet.
  const filter = { findings, identities: identities.length <= maxNodes ? [...identities] : [] };
  const request = ListNodeRecordsRequest.fromPartial({ filter, pageSize: maxNodes });
  const page = await extra(call(FleetServiceService.listNodeRecords, request, extraTimeoutMs));
  if (page === undefined || page instanceof CommandError || !page.appliedFilters.includes('findings'))
    return [];
  const wanted = new Set(identities);
  return page.records.map(({ identity }) => identity).filter((identity) => wanted.has(identity));
}
