// Lists the kinds of problem, each with its default severity and all its text. Run "npm run docs" after a change.

export interface KindOfProblem {
  readonly severity: 'WARNING' | 'CRITICAL';
  /** The heading in `slipway status` and the dashboard. */
  readonly title: string;
  /** Replaces the title if the problem is critical. */
  readonly expiredTitle?: string;
  /** Replaces the title if the problem is only a warning, as it is on a new site. */
  readonly firstStepTitle?: string;
  readonly advice: string;
}

interface ListedKind extends KindOfProblem {
  /** Markdown for the manual. Links are relative to docs/reference. */
  readonly meaning: string;
}

/** The kinds that a provisioner lists in its status, in /readyz and in its metrics. */
export const problemKinds = {
  CREDENTIAL_EXPIRY: {
    severity: 'CRITICAL',
    title: 'A credential expires soon.',
    expiredTitle: 'A credential has expired.',
    meaning:
      "A service's certificate, `tls.ca`, the node CA, `jwt_signing_token` or a file in `expiry_files` [nears its end](#expiry) or has expired",
    advice: 'Run `slipway certs renew` if `slipway init` created it. Otherwise renew it at its issuer.',
  },
  OPERATOR_EXPIRY: {
    severity: 'WARNING',
    title: "An operator's certificate expires soon.",
    expiredTitle: "An operator's certificate has expired.",
    meaning:
      'The certificate that a person or program used last [nears its end](#expiry) or has expired. It counts only if that use was in the second half of its lifetime',
    advice:
      "Run `slipway operator add NAME` on the site's host, give the holder the new files, and restart any program that streams events with the old ones. The problem ends with the holder's next call. If the access is no longer needed, run `slipway operator revoke NAME`.",
  },
  NODE_CREDENTIALS: {
    severity: 'WARNING',
    title: "Nodes' credentials are overdue.",
    meaning: 'Nodes have overdue renewals or expired credentials. These are two separate problems',
    advice: 'Run `slipway why` for the nodes that `slipway status` names, and retire those that are gone.',
  },
  STORE_UNWRITABLE: {
    severity: 'CRITICAL',
    title: 'The store cannot be written.',
    meaning:
      "The [disk is full](../guides/troubleshoot.md#the-disk-is-full), a store's writes fail, the event log was deleted or replaced, or the database is unavailable",
    advice:
      'Free space in `data_dir` or, in a cluster, check the database. If the store has lost its data, stop the provisioners and run `slipway restore`.',
  },
  STORE_DAMAGED: {
    severity: 'WARNING',
    title: 'The store was damaged.',
    meaning:
      'A file in `data_dir` or a stored event was [damaged, deleted or replaced](site.md#damaged-files). This is critical while it keeps enrolment closed',
    advice:
      'Check the disk, and what else writes to the store. Then restart the provisioner to end the problem.',
  },
  SIGNER_UNAVAILABLE: {
    severity: 'CRITICAL',
    title: 'A credential is unusable.',
    meaning: 'A signer cannot be used, such as Vault, `jwt_signing_key` or `jwt_signing_token`',
    advice: 'Repair the signer or replace its file. No restart is needed.',
  },
  FILE_INVALID: {
    severity: 'WARNING',
    title: 'A credential file is invalid.',
    meaning: "A credential's file is invalid. If it was valid earlier, that content stays in use",
    advice: 'Replace the file. The provisioner reloads it without a restart.',
  },
  PROFILES_INVALID: {
    severity: 'WARNING',
    title: 'The profiles are invalid.',
    meaning: 'The changed profiles are invalid, so the previous ones stay in use',
    advice: 'Correct the files, and check them with `slipway profiles check`.',
  },
  SECRET_MISSING: {
    severity: 'WARNING',
    title: 'A secret is missing or unusable.',
    meaning:
      "A profile's [secret is missing](profiles.md#missing-secrets) or unusable, so the nodes that need it wait",
    advice:
      'If the site publishes its profiles, run `slipway secret set`. Otherwise, provide a file that the provisioner can read. No restart is needed. `slipway plan` lists the configured nodes that need it.',
  },
  SECRETS_KEY: {
    severity: 'CRITICAL',
    title: 'The key of the secrets is missing or different.',
    meaning:
      '`digest_key_file` is [missing, or differs](profiles.md#if-the-key-is-missing-or-different) from the key in use or the one that the stored secrets need',
    advice: 'Put the right key into the file that `digest_key_file` names.',
  },
  NO_REVISION: {
    severity: 'CRITICAL',
    title: 'No profiles are in use.',
    firstStepTitle: 'No profiles are published yet.',
    meaning:
      'The site publishes its profiles, but [has no revision in use](updates.md#without-a-revision). While the store is new, this is only a warning',
    advice: 'Publish the profiles with `slipway apply`.',
  },
  HELPER_FAILING: {
    severity: 'CRITICAL',
    title: 'The helper fails for every node.',
    meaning: 'The helper fails for every node, so its circuit breaker is open',
    advice:
      'Fix the helper, and check it with `slipway helper test`. Runs resume after the next successful probe.',
  },
  DISCOVERY_UNREACHABLE: {
    severity: 'CRITICAL',
    title: 'Discovery is unreachable.',
    meaning: 'The provisioner has no connection to one of its discovery instances',
    advice: 'Start discovery, and check that the provisioner can reach its address.',
  },
  ENROLMENT_CLOSED: {
    severity: 'CRITICAL',
    title: 'No new machine can enrol.',
    firstStepTitle: 'The store is not open yet.',
    meaning:
      'A restore or a failover has closed enrolment, or the store is [new or lost](../guides/back-up-and-restore.md#if-the-store-is-lost). While the store is new, this is only a warning',
    advice: 'Run `slipway identity open`, which first shows what the store lacks.',
  },
  NODES_UNKNOWN: {
    severity: 'WARNING',
    title: 'The store lacks nodes that are enrolled.',
    meaning:
      'Enrolled nodes are missing from a [restored store](updates.md#after-a-restore), so their renewals have stopped',
    advice:
      'Run `slipway identity pending`, and approve each node. Retire those that are gone or are not yours.',
  },
  CONTENT_UNKNOWN: {
    severity: 'WARNING',
    title: 'Nodes have content that is newer than the store.',
    meaning: 'Nodes have content that the store has lost, so rollouts leave them alone',
    advice: 'Run `slipway identity open`, which lists the nodes and the next steps.',
  },
  NOT_SEEN_SINCE_RESTORE: {
    severity: 'WARNING',
    title: 'Nodes have not checked in since the restore.',
    meaning: 'Enrolled nodes have not checked in since a restore or a failover',
    advice:
      'Running nodes check in within minutes. `slipway fleet --finding NOT_SEEN_SINCE_RESTORE` lists the others. Start them, or retire those that are gone.',
  },
  ORIGINAL_RUNNING: {
    severity: 'CRITICAL',
    title: 'This provisioner is a copy, and has halted.',
    meaning:
      'The provisioner is a restored copy, and has [found its original](site.md#a-copy-beside-its-original)',
    advice:
      'Stop this copy. If it is the one that should serve the nodes, stop the other provisioner instead, and then restart this one.',
  },
  BACKUP_OVERDUE: {
    severity: 'WARNING',
    title: 'A backup is overdue.',
    meaning:
      'Bindings, revisions or stored secrets have [lacked a backup](../guides/back-up-and-restore.md#back-up) for longer than `backup_within`',
    advice:
      'Run `slipway backup` while the provisioner is running, and schedule it. If you back up the store with other tools, set `backup_within: 0s`.',
  },
  LEASE_LAPSED: {
    severity: 'CRITICAL',
    title: 'A cluster member has lost its lease.',
    meaning: 'A cluster member has no lease, so it starts no runs',
    advice: "Check the member's load and its connection to the database.",
  },
  MEMBER_DOWN: {
    severity: 'WARNING',
    title: 'A cluster member has a problem.',
    meaning: 'A cluster member has stopped sending heartbeats',
    advice:
      'Start the member or check its log. `slipway cluster` has the details. If it is gone for good, run `slipway cluster forget NAME`.',
  },
  MEMBERS_DIFFER: {
    severity: 'WARNING',
    title: "The members' settings differ.",
    meaning: 'Cluster members have different settings',
    advice: 'Give all members the same settings and files.',
  },
  JOIN_RULES_DIFFER: {
    severity: 'CRITICAL',
    title: "The members' join rules differ.",
    meaning:
      'A cluster member lacks a [join rule](../guides/control-who-joins.md#cloud-machines) or has another version of it, so it may enrol machines that the rule would refuse',
    advice:
      'Give all members the same `join` rules and release, and restart them. Then look in `slipway identity list` for covered names that were bound meanwhile without a rule.',
  },
  ROLLOUT_UNRESOLVED: {
    severity: 'WARNING',
    title: 'A rollout needs attention.',
    meaning: 'A rollout [needs attention](../guides/troubleshoot.md#rollouts-that-need-attention)',
    advice: '`slipway rollout show ID` has the cause and the next step.',
  },
  SIZE_LIMIT: {
    severity: 'WARNING',
    title: 'The site is close to a limit on its size.',
    meaning: 'The site is close to a [limit on its size](#size-limits)',
    advice:
      'Raise the limit if it is a setting. Otherwise remove what is unused, or put further nodes in a second site.',
  },
  WEBHOOK_FAILING: {
    severity: 'WARNING',
    title: 'A webhook is failing.',
    meaning: 'A receiver fails, and its events have waited for 5 minutes',
    advice:
      '`slipway webhooks` has the error. Fix the receiver. If it rejects one event, run `slipway webhooks skip NAME`.',
  },
} as const satisfies Record<string, ListedKind>;

export type ProblemKind = keyof typeof problemKinds;

/** Includes the kinds that only status-problems.ts derives. */
export const allKinds = {
  ...problemKinds,
  PAUSED: {
    severity: 'WARNING',
    title: 'Provisioning is paused.',
    advice: 'To continue, run `slipway resume`.',
  },
  NOT_READY: {
    severity: 'CRITICAL',
    title: 'The provisioner is not ready.',
    advice: "Check the provisioner's log.",
  },
  EVENTS_LOST: {
    severity: 'CRITICAL',
    title: 'Events are not being stored.',
    advice: "Check the provisioner's log.",
  },
  QUEUE_FULL: {
    severity: 'CRITICAL',
    title: 'The queue is full.',
    advice: 'Increase queue_limit or workers.',
  },
} as const satisfies Record<string, KindOfProblem>;
