// Assigns groups of findings to their causes, each to one.

import type { FindingGroup } from '../gen/slipway/provisioner/v1/findings.ts';

/** Removes the selected groups, and returns one for each of their codes. */
export function take(
  groups: Set<FindingGroup>,
  isSelected: (group: FindingGroup) => boolean,
): FindingGroup[] {
  const taken = [...groups].filter(isSelected);
  for (const group of taken) groups.delete(group);
  return merged(taken);
}

export function originOf({ code, first }: FindingGroup): string {
  return first?.origin ?? code;
}

/** Returns one group for each key, with the finding and the advice of the first. */
export function merged(
  groups: readonly FindingGroup[],
  keyOf = ({ code }: FindingGroup): string => code,
): FindingGroup[] {
  const byKey = new Map<string, FindingGroup>();
  for (const group of groups) {
    const other = byKey.get(keyOf(group));
    const identities = [...(other?.identities ?? []), ...group.identities];
    byKey.set(keyOf(group), { ...(other ?? group), count: group.count + (other?.count ?? 0), identities });
  }
  return [...byKey.values()];
}
