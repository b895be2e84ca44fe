// Opens enrolment at start if a store that has never been opened cannot be the replacement of a lost one.
//
// Two cases prove that. The site has never run: its store is in its directory, and this start has created
// has-run.txt there. Or the store has configured nodes without binding any, which it did while node keys or
// `empty_store` were off. A closed store cannot reach that state, because it configures only approved nodes, and an
// approval is a binding. Every other store waits for "slipway identity open".

import type { ProvisionerConfig } from '../config.ts';
import { hasNodeKeyBinding } from '../identity/bindings/bindings.ts';
import type { EnrolmentSwitch } from '../identity/bindings/enrolment-switch.ts';
import { markAsRun } from '../state/store/local/run-marker.ts';
import type { Stores } from './stores.ts';

const pageSize = 1_000;

/** @throws the store's error */
export async function openUnlessLost(
  { siteDirectory, member }: Pick<ProvisionerConfig, 'siteDirectory' | 'member'>,
  { keyed, records }: Pick<Stores, 'keyed' | 'records'>,
  enrolment: Pick<EnrolmentSwitch, 'openIfSafe'>,
): Promise<void> {
  const isFirstRun = siteDirectory !== undefined && (await markAsRun(siteDirectory));
  // A member's directory can be new although the cluster's database has been lost.
  const isNewSite = isFirstRun && member === undefined;
  await enrolment.openIfSafe(async () => {
    if (await hasNodeKeyBinding(keyed)) return false;
    return isNewSite || (await hasOnlyKeylessNodes(records));
  });
}

/**
 * A record's state is no evidence, because a node's own report can make it CONFIRMED. Only an enrolled node checks in, so a
 * check-in shows that the store has lost its bindings.
 */
async function hasOnlyKeylessNodes(records: Stores['records']): Promise<boolean> {
  let hasConfigured = false;
  let page = await records.list({}, '', pageSize);
  while (page.length > 0) {
    if (page.some(({ checkIn }) => checkIn !== undefined)) return false;
    hasConfigured ||= page.some(
      ({ run }) => run?.outcome === 'PROVISIONED' && run.confirmation === 'CONFIRMED',
    );
    page = await records.list({}, page.at(-1)?.identity ?? '', pageSize);
  }
  return hasConfigured;
}
