// Lists the reasons of the API's errors under their gRPC status. The reasons are stable, because programs match on them.
// The meanings are Markdown for the manual, with links relative to docs/reference. Run "npm run docs" after a change.

import type { StatusName } from '../../../shared/grpc/errors.ts';

export const apiErrors = {
  INVALID_ARGUMENT: {
    ARGUMENT_INVALID: 'An argument is malformed, or an address is outside `node_networks`',
    UNKNOWN_PROFILE: 'A filter names a profile that the site does not have',
    UNKNOWN_COLUMN: 'A filter names a column that the data file does not have',
    PROFILES_INVALID: "A candidate's files are invalid, or exceed a limit",
  },
  UNAUTHENTICATED: {
    CERTIFICATE_INVALID: 'The client certificate is missing, expired, from another CA or lacks clientAuth',
    CERTIFICATE_REVOKED:
      "The client certificate's key was [revoked](../guides/manage-credentials.md#revoke-an-operator)",
  },
  PERMISSION_DENIED: {
    ROLE_MISSING:
      'The certificate lacks the [role](../security.md#roles). If it may not make the call at all, the metadata `required_roles` lists the accepted ones',
  },
  NOT_FOUND: {
    HOST_NOT_FOUND: 'The host is unknown. Pass its address or wait for a sighting',
    NOT_PENDING: 'No machine waits for approval under the name. Pass its fingerprint',
    JOIN_RULE_UNKNOWN: 'The running provisioner has no such join rule',
    WEBHOOK_UNKNOWN: "The configuration of the webhook's owner has no webhook with that name",
    ROLLOUT_NOT_FOUND: 'No stored rollout has that ID',
    REVISION_NOT_FOUND: 'No stored revision has that ID',
    CHANGE_NOT_FOUND: 'No change has that ID, or several start with it',
    SECRET_NOT_FOUND: "No value is stored under the secret's name",
  },
  FAILED_PRECONDITION: {
    PAUSED: 'The provisioner is paused',
    NOT_PROVISIONING: 'The node is configured or restarting. Use `reprovision`',
    PROVISIONING: 'The node is already in provisioning mode. For an update, the node is not confirmed',
    NOT_ENROLLED:
      'An update, or a request for hook output, needs an enrolled node. To change any other node, use `reprovision`',
    NODE_BUSY: 'A different update of the node has no result yet',
    BOOT_CHANGED: 'The node is no longer in the boot that `if_boot_id` names, and was sent no command',
    JOIN_JWT_MISSING:
      'A join rule covers the node, which has not presented a JWT yet. Reprovisioning could leave it unconfigured',
    NOT_MANAGED: 'The node does not send its hook output, because it is not managed',
    AGENT_TOO_OLD:
      "The node's agent is [too old](releases.md#oldest-supported-versions), so reprovisioning could leave it unconfigured",
    FEATURE_MISSING: "The node's agent does not implement the call",
    NOTHING_FETCHED: 'No helper input is cached for the host. Pass `--input`',
    NODE_RETIRED: 'The name is retired. `slipway identity forget` frees it',
    NODE_KEYS_OFF: 'The call needs `node_keys`',
    FINGERPRINT_REQUIRED: 'The name alone does not identify the machine to approve. Pass its fingerprint',
    NOT_BOUND: 'The name has no key to replace',
    BINDINGS_LIMIT: '`records.max_count` names are bound',
    APPLY_REQUIRED:
      'After a restore, the API and the dashboard open enrolment only once an admin has published, or with `keep_revision`. Run [`slipway identity open`](../guides/back-up-and-restore.md#after-a-restore-or-a-failover) instead',
    PUBLISHING_OFF: 'The provisioner does not have `publish: true`',
    NO_REVISION: 'No [published revision](updates.md#without-a-revision) is in use',
    CANDIDATE_UNKNOWN: 'This member does not have the candidate. Propose it again',
    BREAKS_NODES: 'The revision would refuse, defer or fail a configured node, or leave it without a profile',
    NO_UNDO: 'The change has no [revision to go back to](updates.md#undo)',
    ROLLOUT_NOT_STOPPED: 'The rollout has finished, or is still stopping',
    PROFILES_CHANGED: "An edit has changed the next node's content since the update was planned",
    UPLOAD_MISMATCH: "A part of a rollout's nodes does not continue an upload. Start the rollout again",
    NO_SECRETS_KEY: 'A secret cannot be stored, because the provisioner has no `digest_key_file`',
    WRONG_SECRETS_KEY:
      'A secret cannot be stored, because `digest_key_file` is missing, or has another key than the provisioner or the stored secrets',
    SECRET_CONFLICT:
      'The name is in `secrets_dir`, or the request treats a shared secret as one with a value for each node, or the reverse',
    SECRET_IN_USE: 'The value to delete is [in use](profiles.md#stored-secrets), and `force` is not set',
    CANNOT_SIGN:
      'A token cannot be issued: `node_keys` is off, there is no secret, or `jwt_signing_key` is missing or does not match `jwt_verify_cert`',
    TOKENS_OFF: 'A token cannot be revoked, because the service verifies no tokens',
    TLS_OFF: 'Operators cannot be recorded or revoked on a site without TLS',
    SERVICE_KEY: "The key to revoke is the provisioner's own",
    WEBHOOK_NOT_FAILING: 'The webhook has no failing event to skip',
    LOG_REPLACED:
      'The page token belongs to an event log that has been replaced. Start again from the first page',
    SITE_NOT_READY:
      "A revocation, a join rule or a secret needs the whole site, but a live member does not answer, or members' settings differ. A secret is also refused if another member has its name in `secrets_dir`",
    MEMBERS_DIFFER:
      'Nothing can be published, because a member does not answer, runs another release or has other settings',
    PROFILES_DIFFER:
      'No plan or filter is possible, because the members have different profiles, data or values of a secret',
    AUTHORITIES_DIFFER: 'The CAs cannot be approved, because a member has not loaded them',
    MEMBER_TOO_OLD: 'A cluster member lacks the call, or cannot evaluate a filter',
  },
  ABORTED: {
    REVISION_CHANGED: 'Someone else has published since the candidate was proposed',
    WEBHOOK_SKIPPING: 'Another skip of the webhook is in progress',
    LOCKED: 'Another site or provisioner is working on the node. Retry after the RetryInfo delay',
    STALE_FENCE:
      'Another provisioner has reached the node with a higher fence. Retry after the RetryInfo delay',
    FENCE_AHEAD: 'The node has seen a fence more than a day ahead. Correct the clocks',
  },
  RESOURCE_EXHAUSTED: {
    QUEUE_FULL: 'The queue is at `queue_limit`',
    CALLS_LIMIT: 'Too many calls are in progress',
    WATCHES_LIMIT: 'Too many watches are open',
    ROLLOUTS_LIMIT: 'Too many rollouts, uploads or changes are in progress',
    TRIALS_LIMIT: 'Too many tests of the helper are in progress',
    TOKENS_LIMIT: 'The site has reached its limit of issued tokens',
    REVOCATIONS_LIMIT: 'The site has reached its limit of revocations',
    SECRETS_LIMIT: 'The site has reached its limit of stored secrets',
    REQUEST_TOO_LARGE: 'The request exceeds its size limit',
  },
  OUT_OF_RANGE: {
    SEQUENCE_NOT_REACHED: 'The position to start after is beyond the end of the event log',
  },
  DEADLINE_EXCEEDED: {
    REQUEST_TIMEOUT: 'The caller opened the call, but did not send its request in time',
  },
  UNAVAILABLE: {
    UNREACHABLE: 'The node did not respond, or its certificate changed. Pass its address if it rebooted',
    UNSETTLED: 'The Reprovision reply was lost. Retry unless the node is sighted within a minute',
    STOPPING: 'The provisioner is stopping',
    STORE_UNAVAILABLE: 'The store could not be read or written. Repeat the call',
    LOG_UNREADABLE:
      'The event log cannot be read, as in an outage of the database. Retry after the RetryInfo delay',
    DATABASE_UNAVAILABLE:
      "A cluster's pause or resume could not be stored. Repeat it when the [database](../guides/run-a-cluster.md#outages) is back",
    SIGNER_UNAVAILABLE: 'The node CA cannot be read from Vault',
    CHANGE_PENDING: 'Another call is starting a change with that ID. Repeat the request',
    WEBHOOK_STALLED:
      "The webhook's cursor or the event log is unavailable, or its delivery is moving to another member",
    NO_OWNER: 'No member of the cluster can act on the host. The call had no effect',
    OWNER_LOST: "The host's owner did not answer, and may have executed the call",
    MEMBER_UNREACHABLE: 'A live member did not answer, so a list or a selection would be incomplete',
    NOT_OWNER: 'A member forwarded a call to another that cannot act on the host',
    WRONG_MEMBER:
      "A member's call reached another process than it was meant for. Check each member's `cluster.advertise`",
  },
  DATA_LOSS: {
    REVISION_DAMAGED: "The revision's stored files cannot be read. Apply them again",
    PAUSE_NOT_KEPT: 'The pause or resume took effect but was not saved. Fix the disk and repeat it',
  },
} as const satisfies Partial<Record<StatusName, Record<string, string>>>;

type Status = keyof typeof apiErrors;

export type ApiErrorReason = { [Each in Status]: keyof (typeof apiErrors)[Each] }[Status];
