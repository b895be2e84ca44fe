// Decides which nodes a plan selects.

export type LeftOutReason =
  | 'UNCHANGED'
  | 'MODIFIED'
  | 'REFUSED'
  | 'PROFILE_LOST'
  | 'SECRET_MISSING'
  | 'FROZEN'
  | 'HELPER'
  | 'NOT_CHANGED';

export interface PlannedResult {
  /** The name of a PlanResult. */
  readonly result: string;
  readonly reason?: string | undefined;
  readonly modifiedCount?: number | undefined;
  readonly isFrozen?: boolean | undefined;
}

/** Returns why applying the plan leaves the node out, or undefined if it is selected. */
export function whyLeftOut(
  { result, reason, modifiedCount = 0, isFrozen }: PlannedResult,
  {
    force = false,
    updatesEnabled,
  }: { readonly force?: boolean | undefined; readonly updatesEnabled: boolean },
): LeftOutReason | undefined {
  // Unlike an update, a reprovisioning that fails leaves its node in provisioning mode.
  if (!updatesEnabled) return result === 'CHANGED' ? undefined : 'NOT_CHANGED';
  if (reason === 'PROFILE_LOST' || reason === 'SECRET_MISSING') return reason;
  if (isFrozen) return 'FROZEN';
  if (force) return undefined;
  // Its stored configuration is unchanged, and it needs an approval instead of an update.
  if (reason === 'REPLACEMENT_PENDING') return 'UNCHANGED';
  if (result === 'UNCHANGED') return modifiedCount > 0 ? 'MODIFIED' : result;
  return result === 'REFUSED' ? result : undefined;
}
