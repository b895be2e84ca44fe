// Counts the uses of limited tokens. A use belongs to one name and key for good, so that a retry is free whatever
// has happened to the binding.

import type { ProvisioningClaims } from '../../../../shared/trust/provisioning-token.js';
import type { Applicant } from '../../model/binding.js';
import type { KeyedStore } from '../../store/keyed-store.js';

type Token = Pick<ProvisioningClaims, 'fingerprint' | 'maxUses'>;

const space = 'uses';

/** Spends a use unless the node has one. Returns false if none is left. @throws the store's error */
export async function spendUse(store: KeyedStore, token: Token, node: Applicant): Promise<boolean> {
  if (token.maxUses === undefined) return true;
  const spend = { counter: counterOf(token), limit: token.maxUses };
  return (await store.put(space, keyOf(token, node), {}, { ifVersion: null, spend })).status !== 'EXHAUSTED';
}

/** Returns what {@link spendUse} would, without spending. @throws the store's error */
export async function hasUse(store: KeyedStore, token: Token, node: Applicant): Promise<boolean> {
  if (token.maxUses === undefined || (await store.used(counterOf(token))) < token.maxUses) return true;
  return (await store.get(space, keyOf(token, node))) !== undefined;
}

function counterOf({ fingerprint }: Token): string {
  return `token ${fingerprint}`;
}

function keyOf({ fingerprint }: Token, { identity, nodeKey }: Applicant): string {
  return `${fingerprint} ${identity} ${nodeKey}`;
}
