// Lists the kinds of problem, each with its meaning, default severity and remedy. Run "npm run docs" after a change.

import type { SiteProblem } from '../../model/problem.ts';

interface KindOfProblem {
  readonly severity: SiteProblem['severity'];
  /** Markdown for the manual. Links are relative to docs/reference. */
  readonly meaning: string;
  readonly advice: string;
}

export const problemKinds = {
  CREDENTIAL_EXPIRY: {
    severity: 'CRITICAL',
    meaning:
      "A service's certificate, `tls.ca`, the node CA, `jwt_signing_token` or a file in `expiry_files` [nears its end](#expiry) or has expired",
    advice: 'Run `slipway certs renew` if `slipway init` created it. Otherwise renew it at its issuer.',
  },
  OPERATOR_EXPIRY: {
    severity: 'WARNING',
    meaning:
      'The certificate that a person or program used last [nears its end](#expiry) or has expired. It counts only if that use was in the second half of its lifetime',
    advice:
      "Run `slipway operator add NAME` on the site's host, give the holder the new files, and restart any program that streams events with the old ones. The problem ends with the holder's next call. If the access is no longer needed, run `slipway operator revoke NAME`.",
  },
  NODE_CREDENTIALS: {
    severity: 'WARNING',
    meaning: 'Nodes have overdue renewals or expired credentials. These are two separate problems',
    advice: 'Run `slipway why` for the nodes that `slipway status` names, and retire those that are gone.',
  },
  STORE_UNWRITABLE: {
    severity: 'CRITICAL',
    meaning:
      "The [disk is full](../guides/troubleshoot.md#the-disk-is-full), a store's writes fail, `data_dir` was deleted or replaced, or the database is unavailable",
    advice:
      'Free space in `data_dir` or, in a cluster, check the database. If the store has lost its data, stop the provisioners and run `slipway restore`.',
  },
  SIGNER_UNAVAILABLE: {
    severity: 'CRITICAL',
    meaning: 'A signer cannot be used, such as Vault, `jwt_signing_key` or `jwt_signing_token`',
    advice: 'Repair the signer or replace its file. No restart is needed.',
  },
  FILE_INVALID: {
    severity: 'WARNING',
    meaning: "A credential's file is invalid. If it was valid earlier, that content stays in use",
    advice: 'Replace the file. The provisioner reloads it without a restart.',
  },
  PROFILES_INVALID: {
    severity: 'WARNING',
    meaning: 'The changed profiles are invalid, so the previous ones stay in use',
    advice: 'Correct the files, and check them with `slipway profiles check`.',
  },
  SECRET_MISSING: {
    severity: 'WARNING',
    meaning:
      "A profile's [secret is missing](profiles.md#missing-secrets) or unusable, so the nodes that need it wait",
    advice:
      'If the site publishes its profiles, run `slipway secret set`. Otherwise, provide a file that the provisioner can read. No restart is needed. `slipway plan` lists the configured nodes that need it.',
  },
  SECRETS_KEY: {
    severity: 'CRITICAL',
    meaning:
      '`digest_key_file` is [missing, or differs](profiles.md#if-the-key-is-missing-or-different) from the key in use or the one that the stored secrets need',
    advice: 'Put the right key into the file that `digest_key_file` names.',
  },
  NO_REVISION: {
    severity: 'CRITICAL',
    meaning:
      'The site publishes its profiles, but [has no revision in use](updates.md#without-a-revision). While the store is new, this is only a warning',
    advice: 'Publish the profiles with `slipway apply`.',
  },
  HELPER_FAILING: {
    severity: 'CRITICAL',
    meaning: 'The helper fails for every node, so its circuit breaker is open',
    advice:
      'Fix the helper, and check it with `slipway helper test`. Runs resume after the next successful probe.',
  },
  DISCOVERY_UNREACHABLE: {
    severity: 'CRITICAL',
    meaning: 'The provisioner has no connection to one of its discovery instances',
    advice: 'Start discovery, and check that the provisioner can reach its address.',
  },
  ENROLMENT_CLOSED: {
    severity: 'CRITICAL',
    meaning:
      'A restore or a failover has closed enrolment, or the store is [new or lost](../guides/back-up-and-restore.md#if-the-store-is-lost). While the store is new, this is only a warning',
    advice: 'Run `slipway identity open`, which first shows what the store lacks.',
  },
  NODES_UNKNOWN: {
    severity: 'WARNING',
    meaning:
      'Enrolled nodes are missing from a [restored store](updates.md#after-a-restore), so their renewals have stopped',
    advice:
      'Run `slipway identity pending`, and approve each node. Retire those that are gone or are not yours.',
  },
  CONTENT_UNKNOWN: {
    severity: 'WARNING',
    meaning: 'Nodes have content that the store has lost, so rollouts leave them alone',
    advice: 'Run `slipway identity open`, which lists the nodes and the next steps.',
  },
  NOT_SEEN_SINCE_RESTORE: {
    severity: 'WARNING',
    meaning: 'Enrolled nodes have not checked in since a restore or a failover',
    advice:
      'Running nodes check in within minutes. `slipway fleet --finding NOT_SEEN_SINCE_RESTORE` lists the others. Start them, or retire those that are gone.',
  },
  ORIGINAL_RUNNING: {
    severity: 'CRITICAL',
    meaning:
      'The provisioner is a restored copy, and has [found its original](site.md#a-copy-beside-its-original)',
    advice:
      'Stop this copy. If it is the one that should serve the nodes, stop the other provisioner instead, and then restart this one.',
  },
  BACKUP_OVERDUE: {
    severity: 'WARNING',
    meaning:
      'Bindings, revisions or stored secrets have [lacked a backup](../guides/back-up-and-restore.md#back-up) for longer than `backup_within`',
    advice:
      'Run `slipway backup` while the provisioner is running, and schedule it. If you back up the store with other tools, set `backup_within: 0s`.',
  },
  LEASE_LAPSED: {
    severity: 'CRITICAL',
    meaning: 'A cluster member has no lease, so it starts no runs',
    advice: "Check the member's load and its connection to the database.",
  },
  MEMBER_DOWN: {
    severity: 'WARNING',
    meaning: 'A cluster member has stopped sending heartbeats',
    advice:
      'Start the member or check its log. `slipway cluster` has the details. If it is gone for good, run `slipway cluster forget NAME`.',
  },
  MEMBERS_DIFFER: {
    severity: 'WARNING',
    meaning: 'Cluster members have different settings',
    advice: 'Give all members the same settings and files.',
  },
  JOIN_RULES_DIFFER: {
    severity: 'CRITICAL',
    meaning:
      'A cluster member lacks a [join rule](../guides/control-who-joins.md#cloud-machines) or has another version of it, so it may enrol machines that the rule would refuse',
    advice:
      'Give all members the same `join` rules and release, and restart them. Then look in `slipway identity list` for covered names that were bound meanwhile without a rule.',
  },
  ROLLOUT_UNRESOLVED: {
    severity: 'WARNING',
    meaning: 'A rollout [needs attention](../guides/troubleshoot.md#rollouts-that-need-attention)',
    advice: '`slipway rollout show ID` has the cause and the next step.',
  },
  SIZE_LIMIT: {
    severity: 'WARNING',
    meaning: 'The site is close to a [limit on its size](#size-limits)',
    advice:
      'Raise the limit if it is a setting. Otherwise remove what is unused, or put further nodes in a second site.',
  },
  WEBHOOK_FAILING: {
    severity: 'WARNING',
    meaning: 'A receiver fails, and its events have waited for 5 minutes',
    advice:
      '`slipway webhooks` has the error. Fix the receiver. If it rejects one event, run `slipway webhooks skip NAME`.',
  },
} as const satisfies Record<string, KindOfProblem>;

export type ProblemKind = keyof typeof problemKinds;
