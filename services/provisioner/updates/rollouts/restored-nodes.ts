// Keeps a rollout from replacing content that is, or may be, newer than the store. It decides from the nodes' records, so a
// node need not be reachable to get its result. An update checks again with the node's own answer.

import type { NodeRecord } from '../../model/node-record.ts';
import { isNotSeenSinceRestore } from '../../model/restored.ts';
import { hasUnknownContent, unknownContentFailure } from '../../model/unknown-content.ts';
import type { Refusal, RolloutSite } from './context.ts';
import type { Rollout } from './rollout.ts';

type Site = Pick<RolloutSite, 'storeId' | 'isStoreRestored'>;

const notSeen = 'the node has not checked in since a restore or a failover, so it may have newer files';

/** Returns why the node fails without a request, if it does. @throws the store's error */
export async function whyLeftAlone(
  site: Site,
  { operation, isNamed, change }: Rollout,
  record: NodeRecord | undefined,
): Promise<Refusal | undefined> {
  if (record?.state !== 'CONFIRMED' || isNamed) return undefined;
  if (operation !== 'UPDATE' && operation !== 'REPROVISION') return undefined;
  if (hasUnknownContent(record)) return unknownContentFailure(record.identity);
  // A node that never checks in cannot show that it has newer content.
  if (operation === 'REPROVISION' && record.installation === undefined && (await site.isStoreRestored()))
    return {
      reason: 'NOT_SEEN_SINCE_RESTORE',
      message: `${notSeen}; reprovision it by its name, or run "slipway identity open" first`,
    };
  // The change has already waited for the node.
  if (change === undefined || !isNotSeenSinceRestore(record, site.storeId())) return undefined;
  if (!(await site.isStoreRestored())) return undefined;
  return {
    reason: 'NOT_SEEN_SINCE_RESTORE',
    message: `${notSeen}; start it, or run "slipway identity open" to treat it as absent, and apply again`,
  };
}

/** Returns why a reprovisioning waits for the node. Unlike an update, it cannot read the node's content first. */
export function whyAwaited(
  site: Site,
  { operation, isNamed }: Rollout,
  record: NodeRecord | undefined,
): Refusal | undefined {
  if (operation !== 'REPROVISION' || isNamed || record?.state !== 'CONFIRMED') return undefined;
  return isNotSeenSinceRestore(record, site.storeId())
    ? { reason: 'NODE_BUSY', message: notSeen }
    : undefined;
}
