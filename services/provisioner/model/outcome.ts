// Defines run outcomes and their reasons. Every run ends with exactly one outcome.

import type {
  deferrals,
  helperFailures,
  runFailures,
  upgradeFailures,
} from '../../../shared/model/causes.ts';

/** The longest deferral that the helper or a node can request. */
export const maxDeferralMs = 24 * 3_600_000;

/** The reason of every REFUSED run. */
export const refusalReason = 'NODE_REFUSED';

export type RefusalReason = typeof refusalReason;

/** Refines RPC_FAILED if the node has found its configuration invalid. */
export const rejectionCause = 'CONFIGURATION_REJECTED';

/** Why a run failed. Stable: operators and programs match on it. */
export type FailureReason = keyof typeof runFailures;

export type DeferralCause = keyof typeof deferrals;

/** Why an update or a renewal failed, in addition to the reasons of other runs. */
export type UpdateFailureReason =
  | 'NOT_UPDATABLE'
  | 'AGENT_TOO_OLD'
  | 'PROFILES_CHANGED'
  | 'PLAN_CHANGED'
  | 'PROFILE_LOST'
  | 'REMOVAL_NOT_PLANNED'
  | 'CONTENT_UNKNOWN'
  | 'CANCELLED';

/** Why an upgrade that the helper requested did not happen. */
export type UpgradeFailureReason = keyof typeof upgradeFailures;

/** Why the helper did not return a usable reply. */
export type HelperFailureReason = keyof typeof helperFailures;

/** Why a run was cancelled. */
export type CancelCause = 'PAUSED' | 'RELEASED' | 'STOPPING' | 'BREAKER' | 'HANDOVER' | 'NO_LEASE';

/** Why a run is interrupted. Interruptions apply only before the point of no return. */
export type Interruption = CancelCause | 'SUPERSEDED';

export type Outcome =
  /** The node was configured and restarted. `unsettled` is true if it did not acknowledge the restart. */
  | { readonly kind: 'PROVISIONED'; readonly unsettled: boolean }
  /** The helper requested a shutdown. */
  | { readonly kind: 'SHUT_DOWN'; readonly message: string }
  /**
   * The node was upgraded from the inventory's version to the requested one, and returns in provisioning
   * mode. `unsettled` is set if the result of UpdateRelease is unknown.
   */
  | { readonly kind: 'UPGRADED'; readonly from: string; readonly to: string; readonly unsettled?: true }
  /** The helper requested an upgrade, which was refused or failed. */
  | { readonly kind: 'UPGRADE_FAILED'; readonly reason: UpgradeFailureReason; readonly message: string }
  /** The helper or the node requested a later retry, optionally after `retryAfterMs`, or enrolment or the signer is not ready. */
  | {
      readonly kind: 'DEFERRED';
      readonly cause: DeferralCause;
      readonly message: string;
      readonly retryAfterMs: number | undefined;
    }
  /** The helper refused the node. It is asked again after a backoff, or after `retryAfterMs` if that is set. */
  | {
      readonly kind: 'REFUSED';
      readonly reason: RefusalReason;
      readonly message: string;
      readonly retryAfterMs: number | undefined;
    }
  | {
      readonly kind: 'FAILED';
      readonly reason: FailureReason;
      readonly cause?: typeof rejectionCause;
      readonly message: string;
    }
  /** The last sighting was too old to act on. */
  | { readonly kind: 'SKIPPED_STALE'; readonly message: string }
  /** The node rebooted, or another provisioner took it over with a higher fence. */
  | { readonly kind: 'SUPERSEDED'; readonly by: 'BOOT' | 'FENCE'; readonly message: string }
  /** `probe` is set if the run was the breaker's probe and the helper failed again. */
  | { readonly kind: 'CANCELLED'; readonly cause: CancelCause; readonly probe?: true };

export type OutcomeKind = Outcome['kind'];
