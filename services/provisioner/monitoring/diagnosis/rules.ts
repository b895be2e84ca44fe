// The table of findings. Run "npm run docs" after a change, to update the manual.

import { type Advice, only, step, stepsOf } from '../../../../shared/model/advice.ts';
import { causes } from '../../../../shared/model/causes.ts';
import type { Health, Severity } from '../../model/finding.ts';
import * as assessment from './assessment.ts';
import * as credentials from './credentials.ts';
import * as machines from './machines.ts';
import * as provisioning from './provisioning.ts';
import * as services from './services.ts';
import type { Detected, Subject } from './subject.ts';
import * as updates from './updates.ts';

export interface Rule {
  readonly severity: Severity;
  /** The health of a node that has no more urgent finding. */
  readonly health: Health;
  /** Continues a count of nodes. */
  readonly title: string;
  /** For the manual: when the finding begins and ends. */
  readonly meaning: string;
  readonly advice: Advice;
  /** For the manual: true if a remedy for the failure's reason precedes `advice`. */
  readonly startsWithRemedy?: true;
  /** The next step for several nodes, if there is a better one than to explain the first. */
  readonly groupAdvice?: string;
  /** True if the advice could repeat or hide the cause of a more urgent finding, whose advice then applies. */
  readonly yields?: true;
  /** The findings that cause this one. If the node has one, its advice applies. */
  readonly follows?: readonly string[];
  /** True if no update of the node can succeed while it lasts. */
  readonly blocksUpdates?: true;
  /** True if a plan omits the finding from its list, usually because it shows the finding as the node's result. */
  readonly isPlanResult?: true;
  /** True if the rule also applies to nodes that are not confirmed. */
  readonly inAnyState?: true;
  readonly detect: (subject: Subject) => Detected;
}

const replaceCredentials = step(
  'UPDATE',
  'Check that the node checks in. To send new credentials now, run "slipway update NAME --force"',
);
const renewalFaults = ['NODE_REFUSED', 'RENEWAL_FAILED', 'NOT_CHECKING_IN'];
const retryRun = step('RUN', 'The node is retried automatically. To retry now, run "slipway provision NAME"');
const listReasons = 'Run "slipway plan", which lists the nodes with the cause and the next step';

/** The most urgent first. */
const table = {
  ROLLBACK_FAILED: {
    severity: 'CRITICAL',
    health: 'FAILING',
    title: 'could not roll back, so the workload may be down',
    meaning:
      'An activation failed, and so did its rollback. Ends when the hooks of the named service succeed, or with a forced update or reprovisioning. If no service is named, it ends when the node activates another configuration',
    advice: [causes.ROLLBACK_FAILED.remedy, updates.retryWithForce],
    inAnyState: true,
    detect: services.rollbackFailed,
  },
  UPDATE_UNANSWERED: {
    severity: 'CRITICAL',
    health: 'FAILING',
    title: 'never answered an update',
    meaning:
      "The node did not report an update's result within `confirm_timeout`, so its condition is unknown. Ends at its next check-in",
    advice: [
      'The update may have cut the node off. Check it from its console, and restore its connection to discovery',
      step('EDIT', 'If the change was the cause, also fix or revert SOURCE'),
    ],
    detect: updates.updateUnanswered,
  },
  CREDENTIALS_EXPIRED: {
    severity: 'CRITICAL',
    health: 'FAILING',
    title: 'with expired credentials',
    meaning: 'A certificate or the server token has expired. Ends when it is replaced',
    advice: replaceCredentials,
    follows: renewalFaults,
    inAnyState: true,
    detect: credentials.credentialsExpired,
  },
  CREDENTIALS_UNUSABLE: {
    severity: 'CRITICAL',
    health: 'FAILING',
    title: 'with an unusable credential',
    meaning:
      'A credential is missing, does not match its key, or is not yet valid. Ends when it is replaced, usually by a renewal',
    advice: replaceCredentials,
    follows: renewalFaults,
    detect: credentials.credentialsUnusable,
  },
  CLONE_RUNNING: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'with a running clone',
    meaning:
      "A second machine uses the node's name and key. Ends after three check-in intervals, and at least 16 minutes, without a conflict",
    advice:
      'Find out which machine is the copy, because either can hold the name, and an update reaches only one. Switch the copy off, or run "slipway agent reset --forget" on it and give it its own name. If you do not recognise it, the node key may be stolen: "slipway identity retire NAME" refuses both machines',
    detect: machines.cloneRunning,
  },
  PROVISIONING_FAILED: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'failed to be provisioned',
    meaning:
      'The last attempt failed, or the node keeps returning to provisioning mode. Ends when a run succeeds',
    advice: retryRun,
    inAnyState: true,
    startsWithRemedy: true,
    detect: provisioning.provisioningFailed,
  },
  REPLACEMENT_PENDING: {
    severity: 'WARNING',
    health: 'WAITING',
    title: 'possibly replaced by a machine that waits for approval',
    meaning:
      "Another machine claims the name, and the bound node has missed a check-in, as after a reinstallation. The node's condition is unknown. Ends with an approval, a check-in, or three minutes without a claim",
    advice: causes.KEY_MISMATCH.remedy,
    detect: machines.replacementPending,
  },
  NODE_REFUSED: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'configured but now refused, so renewals have stopped',
    meaning:
      "The profiles now refuse a configured node, or the helper did at the node's last update or renewal. Ends when they accept it again",
    advice: stepsOf(causes.NODE_REFUSED.remedy, { isConfigured: true }),
    groupAdvice: listReasons,
    isPlanResult: true,
    blocksUpdates: true,
    detect: assessment.nodeRefused,
  },
  PROFILE_LOST: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'no longer matched by a profile',
    meaning: 'The node had a profile, and now matches none. Ends when one matches again',
    advice: causes.PROFILE_LOST.remedy,
    groupAdvice: listReasons,
    isPlanResult: true,
    blocksUpdates: true,
    detect: assessment.profileLost,
  },
  SECRET_MISSING: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'waiting for a secret',
    meaning:
      "The node's templates use a secret that has no usable value in the store or in a file. In a cluster, only the member that owns the node counts. Ends when the secret is usable",
    advice: causes.SECRET_MISSING.remedy,
    groupAdvice: listReasons,
    isPlanResult: true,
    blocksUpdates: true,
    detect: assessment.secretMissing,
  },
  UPDATE_BLOCKED: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'that cannot be updated',
    meaning:
      "An update would fail, or the helper would defer it, as after a mistake in a template. Ends when the node's plan has no failure",
    advice: [assessment.showMessage, 'Correct its cause'],
    groupAdvice: listReasons,
    isPlanResult: true,
    blocksUpdates: true,
    detect: assessment.updateBlocked,
  },
  UPDATE_FAILED: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'failed an update',
    meaning:
      "The last update failed. Ends when one succeeds, or when you fix or revert the node's content in the profiles. An update that ended as `CANCELLED`, `SITE_UNAVAILABLE`, `PROFILES_CHANGED` or `SECRET_MISSING` was withdrawn, and does not count",
    advice: updates.retry,
    follows: ['ROLLBACK_FAILED'],
    startsWithRemedy: true,
    detect: updates.updateFailed,
  },
  AGENT_FELL_BACK: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'fell back to the previous agent',
    meaning:
      "A managed node's new agent kept crashing, so the previous one runs again. Nothing retries the upgrade. Ends when the node has another configuration or agent",
    advice: [causes.AGENT_FELL_BACK.remedy, updates.retry],
    detect: updates.agentFellBack,
  },
  AGENT_TOO_OLD: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'with an agent that is too old',
    meaning:
      "An enrolled node's agent is [too old](releases.md#oldest-supported-versions) for any configuration but its own upgrade. Ends when the node checks in with a later agent",
    advice: [causes.AGENT_TOO_OLD.remedy, updates.retry],
    detect: assessment.agentTooOld,
  },
  RENEWAL_FAILED: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'failed a renewal',
    meaning: 'The last renewal of a credential failed. Ends when the credential is replaced',
    advice: 'The renewal is then retried automatically',
    follows: ['ROLLBACK_FAILED', 'NODE_REFUSED'],
    startsWithRemedy: true,
    detect: credentials.renewalFailed,
  },
  SERVICE_NOT_STOPPED: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'with a dropped service that may still be running',
    meaning:
      'The profile dropped a service, and the hook that should stop it failed. Ends when the hooks of the service succeed, or with a forced update or reprovisioning',
    advice: ['Stop the service on the node, whose log has the output of the hook', services.acknowledge],
    detect: services.serviceNotStopped,
  },
  SERVICE_UNVERIFIED: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'with a service whose hook was interrupted',
    meaning:
      'A hook was killed together with the agent, or a reboot interrupted it and no `check` hook has followed. Ends when the hooks of the service succeed, or with a forced update or reprovisioning',
    advice: [
      'On the node, reload the service if it should run, and stop it otherwise. A hook that reboots the machine needs a check hook',
      services.acknowledge,
    ],
    detect: services.serviceUnverified,
  },
  CREDENTIALS_EXPIRING: {
    severity: 'WARNING',
    health: 'FAILING',
    title: 'with credentials near expiry',
    meaning: 'A credential is past five sixths of its lifetime. Ends when it is replaced or expires',
    advice: replaceCredentials,
    follows: renewalFaults,
    inAnyState: true,
    detect: credentials.credentialsExpiring,
  },
  NOT_CHECKING_IN: {
    severity: 'WARNING',
    health: 'SILENT',
    title: 'stopped checking in',
    meaning: 'An enrolled node has not checked in for two hours. Ends at its next check-in',
    advice: [causes.NODE_GONE.remedy, 'If the machine is gone for good, run "slipway identity retire NAME"'],
    follows: ['UPDATE_UNANSWERED', 'REPLACEMENT_PENDING'],
    detect: machines.notCheckingIn,
  },
  RENEWAL_WAITING: {
    severity: 'WARNING',
    health: 'WAITING',
    title: 'with a renewal that waits after a restore',
    meaning:
      "After a restore, a renewal waits because it [could change a usable certificate's names](updates.md#renewals-after-a-restore). Ends with the steps that `slipway identity open` prints, or when the certificate is replaced, unusable or past three quarters of its lifetime",
    advice: [
      step('EDIT', 'Repeat the changes that you made since the backup, including those to certificate names'),
      'Then run "slipway identity open"',
    ],
    detect: credentials.renewalWaiting,
  },
  CONTENT_UNKNOWN: {
    severity: 'WARNING',
    health: 'OUTDATED',
    title: 'with content that is newer than the store',
    meaning:
      'The node has [content that the store has lost](updates.md#after-a-restore), usually in a restore. Ends when an update or a reprovisioning that names the node succeeds, or when the name is retired',
    advice: causes.CONTENT_UNKNOWN.remedy,
    groupAdvice: 'Run "slipway identity open", which lists the nodes and the next steps',
    isPlanResult: true,
    detect: assessment.contentUnknown,
  },
  UPDATE_MISSED: {
    severity: 'WARNING',
    health: 'OUTDATED',
    title: 'missed an update',
    meaning:
      'An update could not reach the node. Ends when the node is updated or provisioned, when you revert the change, or when the name is retired or forgotten. `slipway why NAME` shows whether the rollout will still [deliver the update](updates.md#rollouts)',
    advice: updates.retry,
    startsWithRemedy: true,
    follows: ['NOT_CHECKING_IN'],
    detect: updates.updateMissed,
  },
  ISSUER_UNAVAILABLE: {
    severity: 'WARNING',
    health: 'WAITING',
    title: 'waiting for the JWT issuer',
    meaning:
      "A new machine's `join_command` fails, or the provisioner cannot load the keys of its [join rule](../guides/control-who-joins.md#cloud-machines). Ends when its JWT is checked",
    advice: causes.ISSUER_UNAVAILABLE.remedy,
    inAnyState: true,
    detect: provisioning.issuerUnavailable,
  },
  ENROLMENT_PENDING: {
    severity: 'WARNING',
    health: 'WAITING',
    title: 'not enrolled yet',
    meaning: 'A new machine waits for approval, or for enrolment to be opened. Ends when it enrols',
    advice:
      'Check that the machine is running. If it needs an approval, "slipway identity pending" shows how to give it',
    inAnyState: true,
    detect: provisioning.enrolmentPending,
  },
  PROVISIONING_DEFERRED: {
    severity: 'INFO',
    health: 'WAITING',
    title: 'deferred',
    meaning:
      "No profile matches the node, or the node's run was deferred by its profile, the helper, the signer or the node itself. Ends when a run has a different outcome",
    advice: retryRun,
    startsWithRemedy: true,
    inAnyState: true,
    detect: provisioning.provisioningDeferred,
  },
  PROVISIONING: {
    severity: 'INFO',
    health: 'WAITING',
    title: 'being provisioned',
    meaning: 'The node is queued, in a run, or about to confirm its configuration',
    advice: step('RUN', 'If it takes long, "slipway why NAME --verbose" shows what the node waits for'),
    inAnyState: true,
    detect: provisioning.provisioning,
  },
  UPDATE_UNCONFIRMED: {
    severity: 'INFO',
    health: 'WAITING',
    title: 'activating an update or a renewal',
    meaning: 'The node was sent an update or a renewal. Ends with its result, or after `confirm_timeout`',
    advice:
      "Wait for the node's hooks to finish. If they take longer than usual, the change may have cut the node off",
    detect: updates.updateUnconfirmed,
  },
  UPDATE_WAITING: {
    severity: 'INFO',
    health: 'WAITING',
    title: 'waiting for an update',
    meaning:
      'An update is requested, or a running rollout has yet to reach the node. Ends when the update is sent or withdrawn',
    advice: ['Wait for the update', only('CALLS_HOME', 'It may arrive only at the next check-in')],
    detect: updates.updateWaiting,
  },
  OUTDATED: {
    severity: 'WARNING',
    health: 'OUTDATED',
    title: 'with undelivered changes',
    meaning: 'An update would change a file or replace a credential. Ends with that update, or a revert',
    advice: step('UPDATE', 'Review the change with "slipway plan NAME", then run "slipway update NAME"'),
    groupAdvice: 'Run "slipway plan", which shows the changes and how to apply them',
    yields: true,
    isPlanResult: true,
    detect: assessment.outdated,
  },
  FILES_MODIFIED: {
    severity: 'WARNING',
    health: 'OUTDATED',
    title: 'modified locally',
    meaning:
      'The only differences are files that were edited or deleted on the node. Ends when they are restored',
    // It names one node, because forcing a whole selection would replace the credentials of all its nodes.
    advice: step('UPDATE', 'To restore the delivered files, run "slipway update NAME --force"'),
    groupAdvice: listReasons,
    yields: true,
    isPlanResult: true,
    detect: assessment.filesModified,
  },
  CONDITION_UNKNOWN: {
    severity: 'WARNING',
    health: 'OUTDATED',
    title: 'in an unknown condition',
    meaning:
      "The node's plan is [unknown](updates.md#plans), as after a restore. The advice depends on the reason. Usually ends with an update",
    advice: 'Run "slipway plan NAME", which shows the cause and the next step',
    groupAdvice: listReasons,
    yields: true,
    isPlanResult: true,
    detect: assessment.conditionUnknown,
  },
  BEING_CHECKED: {
    severity: 'INFO',
    health: 'WAITING',
    title: 'being checked',
    meaning:
      "The node or the site has changed, and the provisioner has yet to compare them. After a change of the site, the node keeps its earlier condition until then. A new configuration is compared at the node's next check-in. In a cluster, a list also shows it while the member that owns the node does not answer, because the stored record may be out of date",
    advice: 'Wait, or run "slipway plan NAME" to compare it now',
    groupAdvice: 'Wait until the provisioner has compared them',
    isPlanResult: true,
    detect: assessment.beingChecked,
  },
  TARGET_UNCHECKED: {
    severity: 'INFO',
    health: 'WAITING',
    title: 'not checked since a restore or a failover',
    meaning:
      "After a restore or a failover, the record of a [static target](configuration.md#static-targets) may lack a later problem with a service. Ends when the node answers the provisioner's call, which is repeated about once a minute",
    advice: [
      "Check that the node's agent is running, and accepts the provisioner's calls",
      step('RUN', 'If the node has moved, run "slipway reprovision NAME --address HOST:PORT"'),
      'If the machine is gone for good and node_keys is on, run "slipway identity retire NAME"',
    ],
    detect: services.targetUnchecked,
  },
  PROVISIONING_REFUSED: {
    severity: 'INFO',
    health: 'INACTIVE',
    title: 'refused',
    meaning: 'A profile or the helper refused a node that was never configured. Ends when they accept it',
    advice: retryRun,
    startsWithRemedy: true,
    inAnyState: true,
    detect: provisioning.provisioningRefused,
  },
  SHUT_DOWN: {
    severity: 'INFO',
    health: 'INACTIVE',
    title: 'shut down',
    meaning: "An operator or the helper stopped the node's agent. Ends when the agent reports again",
    advice: [
      step('EDIT', 'If you need the node again, check that SOURCE does not shut it down'),
      'Then start its agent',
    ],
    inAnyState: true,
    detect: provisioning.shutDown,
  },
  RETIRED: {
    severity: 'INFO',
    health: 'INACTIVE',
    title: 'retired',
    meaning:
      'An operator retired the name. Its machine may still be running. Ends when the name is forgotten',
    advice: causes.NODE_RETIRED.remedy,
    inAnyState: true,
    detect: provisioning.retired,
  },
  FROZEN: {
    severity: 'INFO',
    health: 'WELL',
    title: 'frozen',
    meaning:
      "The node's profile has `defer`. The node keeps its files and its renewals, and rollouts skip it. Ends when no profile defers it",
    advice: causes.FROZEN.remedy,
    isPlanResult: true,
    blocksUpdates: true,
    detect: assessment.frozen,
  },
  NAME_CLAIMED: {
    severity: 'INFO',
    health: 'WELL',
    title: 'whose name another machine claims',
    meaning:
      'A machine with another key has claimed the name, and was refused. The health of the bound node is waiting until its next check-in shows that it was not replaced, and then well again. Ends with an approval, or three minutes without a claim',
    advice: causes.KEY_MISMATCH.remedy,
    inAnyState: true,
    detect: machines.nameClaimed,
  },
  UPGRADE_IGNORED: {
    severity: 'INFO',
    health: 'WELL',
    title: 'whose requested upgrade was ignored',
    meaning:
      'A profile or the helper requested an [upgrade](updates.md#the-upgrade-hook) while `features.upgrades` was off, so the run went on without it. Ends when the node reports that version, or when a later run, update or renewal has no upgrade to ignore',
    advice: [
      only(
        'NO_UPGRADES',
        "To allow upgrades, set features.upgrades to true and upgrades_repository to a URL in the provisioner's settings, and restart it",
      ),
      only(
        'CONFIGURED',
        'With upgrades on, "slipway reprovision NAME" upgrades a node that has an upgrade hook',
      ),
      step('EDIT', 'To keep its version instead, remove upgrade from SOURCE'),
      only('CONFIGURED', 'The next run, such as "slipway update NAME", then clears this finding'),
    ],
    inAnyState: true,
    detect: updates.upgradeIgnored,
  },
  NOT_SEEN_SINCE_RESTORE: {
    severity: 'INFO',
    health: 'WELL',
    title: 'not seen since a restore or a failover',
    meaning:
      "An enrolled node has not checked in since a restore or a failover. Its health is that of its record, which may lack a later failure. Ends at the node's next check-in, or when the name is retired",
    advice: [
      "Wait for the node's next check-in, and check that its agent is running",
      'If the machine is gone for good, run "slipway identity retire NAME"',
    ],
    follows: ['NOT_CHECKING_IN'],
    // A restored site must return the same plans as its original.
    isPlanResult: true,
    detect: machines.notSeenSinceRestore,
  },
} as const satisfies Record<string, Rule>;

export type FindingCode = keyof typeof table;

export const rules: Readonly<Record<FindingCode, Rule>> = table;

/** The most urgent first. */
export const findingCodes = Object.keys(table) as readonly FindingCode[];
