// Reads the stored inputs with which a command evaluates profiles for the fleet.

import { pageSize, pagesOf } from '../../client/pages.ts';
import type { NodeFilter } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  InspectionServiceService as inspection,
  type NodeProfileInput,
} from '../../shared/gen/slipway/provisioner/v1/inspection.ts';
import { parseIdentity } from '../../shared/model/identity.ts';
import type { DiffInput } from '../presentation/diff/report.ts';
import type { Connection } from './connect.ts';

/** @throws CommandError */
export async function* profileInputPages(
  { call }: Pick<Connection<unknown>, 'call'>,
  filter: NodeFilter,
): AsyncGenerator<DiffInput[]> {
  const pages = pagesOf((pageToken) => call(inspection.listProfileInputs, { filter, pageSize, pageToken }));
  for await (const page of pages) yield page.nodes.map(toInput);
}

function toInput(node: NodeProfileInput): DiffInput {
  const identity = parseIdentity(node.identity);
  if (identity === undefined || node.missingReason !== '') return node;
  return {
    identity,
    inventory: { factsJson: node.factsJson },
    labels: node.labels,
    claimsJson: `{"extensions":${node.extensionsJson}}`,
    tpm: node.tpmEkSha256 === '' ? null : { ekSha256: node.tpmEkSha256, certified: node.tpmCertified },
    join: node.joinRule === '' ? undefined : { rule: node.joinRule, claimsJson: node.joinClaimsJson },
  };
}
