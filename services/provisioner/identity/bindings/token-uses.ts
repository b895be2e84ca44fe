// Counts the uses of limited tokens. A use belongs to one name and key until the token has expired, so that
// a retry is free whatever has happened to the binding.
//
// A token's uses are deleted a day after it expires, and the token counts as exhausted from then on. The store keeps
// only the latest times of all such tokens, so every token that is no newer counts as exhausted too. If the
// provisioner's clock was once set days ahead, that can include valid tokens. Tokens that are created afterwards
// work.

import * as z from 'zod';
import type { ProvisioningClaims } from '../../../../shared/trust/provisioning-token.ts';
import type { Applicant } from '../../model/binding.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { type Entry, Space, siteEntry } from '../../state/store/space.ts';

type Token = Pick<ProvisioningClaims, 'fingerprint' | 'maxUses' | 'expiresAt' | 'notBefore'>;

/** A token's times in Unix seconds. It is the stored value of a use; older releases stored neither. */
export const tokenTimesSchema = z.object({ expiresAt: z.number(), notBefore: z.number().default(0) });

type Times = z.infer<typeof tokenTimesSchema>;

const space = 'uses';
const noTimes: Times = { expiresAt: 0, notBefore: 0 };
// The margin covers members whose clocks differ.
/**
 * The time after its expiry for which a token stays listed and counted.
 * @limit credentials The token's entry and its count of uses can be deleted.
 */
export const keptAfterExpiryMs = 86_400_000;
const concurrentDeletions = 16;

/** Spends a use unless the node has one. Returns false if none is left. @throws the store's error */
export async function spendUse(store: KeyedStore, token: Token, node: Applicant): Promise<boolean> {
  if (token.maxUses === undefined) return true;
  const spend = { counter: counterOf(token), limit: token.maxUses };
  const times = { expiresAt: token.expiresAt, notBefore: token.notBefore };
  const { status } = await store.put(space, keyOf(token, node), times, { ifVersion: null, spend });
  // This read comes last, because the counter may have been deleted just before the write.
  return status !== 'EXHAUSTED' && !(await mayBePruned(store, token));
}

/** Returns what {@link spendUse} would, without spending. @throws the store's error */
export async function hasUse(store: KeyedStore, token: Token, node: Applicant): Promise<boolean> {
  if (token.maxUses === undefined) return true;
  if (await mayBePruned(store, token)) return false;
  if ((await store.used(counterOf(token))) < token.maxUses) return true;
  return (await store.get(space, keyOf(token, node))) !== undefined;
}

/** Returns why a token has no use left. @throws the store's error */
export async function describeExhaustion(store: KeyedStore, token: Token): Promise<string> {
  return (await mayBePruned(store, token))
    ? "the token counts as used up, because its count of uses may have been deleted while the provisioner's clock was ahead; create a new token"
    : `the token's limit of ${token.maxUses} is reached`;
}

/** Returns how many uses of a token are spent. @throws the store's error */
export function spentUses(store: Pick<KeyedStore, 'used'>, fingerprint: string): Promise<number> {
  return store.used(counterOf({ fingerprint }));
}

/**
 * Deletes the uses and counters of tokens that expired a day ago. Those tokens then count as exhausted, so that a
 * wrong clock cannot refund their uses.
 *
 * @throws the store's error
 */
export async function pruneUses(store: KeyedStore, now: number): Promise<void> {
  for await (const page of new Space(store, space, tokenTimesSchema).pages()) {
    const expired = page.filter(({ value }) => value && value.expiresAt * 1000 + keptAfterExpiryMs <= now);
    const times = expired.flatMap(({ value }) => value ?? []);
    if (times.length > 0) await markPruned(store, times);
    while (expired.length > 0)
      await Promise.all(
        expired
          .splice(0, concurrentDeletions)
          .map(({ key, version }) =>
            store.delete(space, key, version, counterOf({ fingerprint: key.split(' ')[0] ?? '' })),
          ),
      );
  }
}

/** Holds the latest times of any token whose uses were deleted. */
function prunedTimes(store: KeyedStore, ifInvalid?: Times): Entry<Times> {
  return siteEntry(store, 'pruned-tokens', tokenTimesSchema, ifInvalid);
}

async function markPruned(store: KeyedStore, tokens: readonly Times[]): Promise<void> {
  await prunedTimes(store).update((before = noTimes) => {
    const latest = (name: keyof Times) => Math.max(before[name], ...tokens.map((each) => each[name]));
    const next = { ...before, expiresAt: latest('expiresAt'), notBefore: latest('notBefore') };
    return next.expiresAt === before.expiresAt && next.notBefore === before.notBefore ? undefined : next;
  });
}

/** The start time exempts new tokens, after a clock that was far ahead has pruned a long-lived one. */
async function mayBePruned(store: KeyedStore, { expiresAt, notBefore = 0 }: Token): Promise<boolean> {
  const latest = await prunedTimes(store, noTimes).get();
  if (latest === undefined || expiresAt === undefined) return false;
  return expiresAt <= latest.expiresAt && notBefore <= latest.notBefore;
}

function counterOf({ fingerprint }: Pick<Token, 'fingerprint'>): string {
  return `token ${fingerprint}`;
}

function keyOf({ fingerprint }: Token, { identity, nodeKey }: Applicant): string {
  return `${fingerprint} ${identity} ${nodeKey}`;
}
