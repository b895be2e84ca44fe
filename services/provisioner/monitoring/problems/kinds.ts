// Lists the kinds of problem, each with its default severity and remedy.

import type { SiteProblem } from '../../model/problem.js';

export const problemKinds = {
  CREDENTIAL_EXPIRY: [
    'CRITICAL',
    'Run `slipway certs renew` if `slipway init` created it. Otherwise renew it at its issuer.',
  ],
  OPERATOR_EXPIRY: [
    'WARNING',
    "Run `slipway operator add NAME` on the site's host, give the holder the new files, and restart any program that streams events with the old ones. The problem ends with the holder's next call. If the access is no longer needed, run `slipway operator revoke NAME`.",
  ],
  NODE_CREDENTIALS: [
    'WARNING',
    'Run `slipway why` for the nodes that `slipway status` names, and retire those that are gone.',
  ],
  STORE_UNWRITABLE: [
    'CRITICAL',
    'Free space in `data_dir` or, in a cluster, check the database. If the store has lost its data, stop the provisioners and run `slipway restore`.',
  ],
  SIGNER_UNAVAILABLE: ['CRITICAL', 'Repair the signer or replace its file. No restart is needed.'],
  FILE_INVALID: ['WARNING', 'Replace the file. The provisioner reloads it without a restart.'],
  PROFILES_INVALID: ['WARNING', 'Correct the files, and check them with `slipway profiles check`.'],
  SECRET_MISSING: [
    'WARNING',
    'If the site publishes its profiles, run `slipway secret set`. Otherwise, provide a file that the provisioner can read. No restart is needed. `slipway plan` lists the configured nodes that need it.',
  ],
  SECRETS_KEY: ['CRITICAL', 'Put the right key into the file that `digest_key_file` names.'],
  NO_REVISION: ['CRITICAL', 'Publish the profiles with `slipway apply`.'],
  HELPER_FAILING: [
    'CRITICAL',
    'Fix the helper, and check it with `slipway helper test`. Runs resume after the next successful probe.',
  ],
  DISCOVERY_UNREACHABLE: [
    'CRITICAL',
    'Start discovery, and check that the provisioner can reach its address.',
  ],
  ENROLMENT_CLOSED: ['CRITICAL', 'Run `slipway identity open`, which first shows what the store lacks.'],
  NODES_UNKNOWN: [
    'WARNING',
    'Run `slipway identity pending`, and approve each node. Retire those that are gone or are not yours.',
  ],
  CONTENT_UNKNOWN: ['WARNING', 'Run `slipway identity open`, which lists the nodes and the next steps.'],
  NOT_SEEN_SINCE_RESTORE: [
    'WARNING',
    'Running nodes check in within minutes. `slipway fleet --finding NOT_SEEN_SINCE_RESTORE` lists the others. Start them, or retire those that are gone.',
  ],
  ORIGINAL_RUNNING: [
    'CRITICAL',
    'Stop this copy. If it is the one that should serve the nodes, stop the other provisioner instead, and then restart this one.',
  ],
  BACKUP_OVERDUE: [
    'WARNING',
    'Run `slipway backup` while the provisioner is running, and schedule it. If you back up the store with other tools, set `backup_within: 0s`.',
  ],
  LEASE_LAPSED: ['CRITICAL', "Check the member's load and its connection to the database."],
  MEMBER_DOWN: [
    'WARNING',
    'Start the member or check its log. `slipway cluster` has the details. If it is gone for good, run `slipway cluster forget NAME`.',
  ],
  MEMBERS_DIFFER: ['WARNING', 'Give all members the same settings and files.'],
  JOIN_RULES_DIFFER: [
    'CRITICAL',
    'Give all members the same `join` rules and release, and restart them. Then look in `slipway identity list` for covered names that were bound meanwhile without a rule.',
  ],
  ROLLOUT_UNRESOLVED: ['WARNING', '`slipway rollout show ID` has the cause and the next step.'],
  SIZE_LIMIT: [
    'WARNING',
    'This limit is fixed. Remove what is unused, or put further nodes in a second site.',
  ],
  WEBHOOK_FAILING: [
    'WARNING',
    '`slipway webhooks` has the error. Fix the receiver. If it rejects one event, run `slipway webhooks skip NAME`.',
  ],
} as const satisfies Record<string, readonly [SiteProblem['severity'], string]>;

export type ProblemKind = keyof typeof problemKinds;
