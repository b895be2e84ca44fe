// Counts and describes the nodes that an update leaves out.

import { LeftOutCounts } from '../../shared/gen/slipway/provisioner/v1/changes.ts';
import type { NodePlan } from '../../shared/gen/slipway/provisioner/v1/plan.ts';
import { count } from '../../shared/text.ts';

type Reason = keyof LeftOutCounts;

const reasons: readonly (readonly [Reason, string])[] = [
  ['unchanged', 'that would not change'],
  ['refused', 'that would be refused'],
  ['unconfirmed', 'without a confirmed configuration'],
  ['profileLost', 'that no profile matches any more'],
  ['secretMissing', 'whose secret is missing'],
  ['frozen', 'that a profile has frozen'],
  ['helper', 'that the helper configures'],
  ['unreviewed', 'that the review did not show'],
  ['modified', 'whose only difference is a local edit'],
];

const reasonsByCode: ReadonlyMap<string, Reason> = new Map([
  ['MODIFIED', 'modified'],
  ['REFUSED', 'refused'],
  ['PROFILE_LOST', 'profileLost'],
  ['SECRET_MISSING', 'secretMissing'],
  ['FROZEN', 'frozen'],
  ['HELPER', 'helper'],
]);

/** `unchanged` includes the `modified` nodes, as their result in a plan does. */
export function countLeftOut(unselected: readonly NodePlan[]): LeftOutCounts {
  const counts = { ...LeftOutCounts.create() };
  for (const { leftOutReason } of unselected) add(counts, reasonsByCode.get(leftOutReason) ?? 'unchanged', 1);
  return { ...counts, unchanged: counts.unchanged + counts.modified };
}

/** Adds up the counts of several pages. */
export function sumLeftOut(pages: readonly (LeftOutCounts | undefined)[]): LeftOutCounts {
  const counts = { ...LeftOutCounts.create() };
  for (const page of pages) for (const [reason] of reasons) add(counts, reason, page?.[reason]);
  return counts;
}

function add(counts: LeftOutCounts, reason: Reason, nodes = 0): void {
  if (nodes > 0) counts[reason] = (counts[reason] ?? 0) + nodes;
}

/** Returns, for example, `2 nodes that would not change` for each reason. */
export function leftOutReasons(leftOut: LeftOutCounts): string[] {
  const counts = { ...leftOut, unchanged: leftOut.unchanged - leftOut.modified };
  return reasons.flatMap(([reason, text]) => {
    const nodes = counts[reason] ?? 0;
    return nodes > 0 ? `${count(nodes, 'node')} ${text}` : [];
  });
}

/** Returns a line for each reason. */
export function leftOutText(leftOut: LeftOutCounts): string {
  const lines = leftOutReasons(leftOut).map((reason) => `Left out ${reason}.\n`);
  if (leftOut.modified > 0) lines.push('slipway plan lists the edits, and how to restore the files.\n');
  if (leftOut.unconfirmed > 0)
    lines.push('A machine that waits receives the current profiles in its next run.\n');
  return lines.join('');
}

/** Returns the line that ends an update without nodes. */
export function noUpdateText(leftOut = LeftOutCounts.create()): string {
  const { modified, profileLost, refused, secretMissing, frozen, helper = 0 } = leftOut;
  if (modified > 0) return 'No node would change without --force.\n';
  return `No ${profileLost + refused + secretMissing + frozen + helper > 0 ? 'other ' : ''}node needs an update.\n`;
}
