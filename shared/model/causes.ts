// The table of causes: each code's meaning, its remedy, and its effect on rollouts and renewals. The codes are stable,
// because programs match on them. Run "npm run docs" after a change, to update the manual.

import { type Advice, only, step } from './advice.ts';

export interface Cause {
  /** Continues "because". SOURCE stands for the node's profile or the helper. */
  readonly meaning: string;
  readonly remedy: Advice;
  /** The reason of the failures that this code describes more exactly. They have that reason's effects, unless it sets `rollout`. */
  readonly refines?: string;
  /** Set if the code shows whether a profile or the helper decided. */
  readonly source?: 'PROFILE' | 'HELPER';
  /** The problem of the site that has this cause too. Views list the nodes under it. */
  readonly origin?: string;
  /** The party or dependency for which the deferred run waits. */
  readonly deferredBy?: 'SOURCE' | 'NODE' | 'ENROLMENT' | 'SIGNER' | 'DOWNLOAD';
  /**
   * The effect of such a failed update on its rollout. By default, as for a failed hook, the failure counts towards the rollout's
   * limit, and also shows that the content is at fault.
   *
   * - COUNT: it counts towards the limit, but says nothing about the content.
   * - EXEMPT: the node fails, but that neither counts nor says anything about the content.
   * - RETRY: the rollout tries the node again, and records the failure if the retries fail too.
   * - RETRY_THEN_STOP: the rollout tries the node again, and acts as for STOP if that fails too.
   * - STOP: the rollout stops, and leaves the node untouched.
   * - SKIP: the node gets the result SKIPPED.
   */
  readonly rollout?: 'COUNT' | 'EXEMPT' | 'RETRY' | 'RETRY_THEN_STOP' | 'STOP' | 'SKIP';
  /** WHOLE_NODE: the renewal of any credential would have failed. ON_NODE: the agent requests none for a while. */
  readonly renewal?: 'WHOLE_NODE' | 'ON_NODE';
  /** True if such a failed update or renewal lies with the site or an operator, not with the node. */
  readonly isWithdrawn?: true;
  /** True if the failure shows that the configuration reached the node. */
  readonly isAfterDelivery?: true;
  /** True if the failure shows that the content is at fault, so that it may start an automatic undo. */
  readonly provesFailure?: true;
  /** True if the node has the new files, and the failure counts against them only while it has a finding about a service. */
  readonly keepsFiles?: true;
  /** True if the node has only been silent, so that it can still confirm the content. */
  readonly isOverdue?: true;
  /** True if a machine that is switched off or deleted ends a run in this way. */
  readonly mayHaveLeft?: true;
  /** True if a change of the profiles ends the node's backoff. */
  readonly endsWithEdit?: true;
}

type Table = Record<string, Cause>;

export const approve: Advice = step(
  'APPROVE',
  'Run "slipway agent status" on the machine, and if it shows the same node key, run "slipway identity approve NAME FINGERPRINT"',
);

const replaceUnknownContent: Advice = [
  only('PUBLISHING', 'Repeat any later "slipway secret set", and apply your latest profiles'),
  only('NOT_PUBLISHING', "Repeat any later edits of the site's files"),
  step('UPDATE', 'Then run "slipway update NAME"'),
];

/** Why the helper did not return a usable reply. */
export const helperFailures = {
  HELPER_TIMEOUT: {
    meaning: 'the helper timed out',
    remedy:
      'Make the helper faster, or increase helper_timeout. Check that no child process keeps its output open',
    origin: 'HELPER_FAILING',
  },
  HELPER_EXIT: {
    meaning: 'the helper exited with an error',
    remedy: 'Fix the helper. The message includes its standard error',
    origin: 'HELPER_FAILING',
  },
  HELPER_EMPTY: {
    meaning: 'the helper printed nothing',
    remedy: 'Make the helper print a reply. It can return defer to skip the node',
    origin: 'HELPER_FAILING',
  },
  HELPER_INVALID: {
    meaning: "the helper's reply is invalid",
    remedy: "Fix the helper's reply at the position or key named in the message",
    origin: 'HELPER_FAILING',
  },
  HELPER_TOO_LARGE: {
    meaning: "the helper's reply is too large",
    remedy: "Reduce the size of the helper's reply",
    origin: 'HELPER_FAILING',
  },
  HELPER_NOT_FOUND: {
    meaning: 'the helper could not be started',
    remedy:
      'Check that the helper setting names an executable file and that its interpreter is installed. No restart is needed',
    origin: 'HELPER_FAILING',
  },
} as const satisfies Table;

/** Why a machine did not prove its right to a name. */
export const proofFailures = {
  JOIN_JWT_MISSING: {
    meaning: 'the name needs a JWT, and the machine cannot present one',
    remedy:
      'If the machine is yours, give it a current agent with a join_command. Otherwise, investigate the machine at that address',
  },
  JOIN_JWT_INVALID: {
    meaning: "the machine's JWT is not valid",
    remedy:
      "Make join_command request a new JWT with an expiry, for the audience in SLIPWAY_JOIN_AUDIENCE. Check the rule's issuer and keys, and the provisioner's clock. If all are correct, investigate the machine at that address",
  },
  JOIN_CLAIM_MISMATCH: {
    meaning: "the machine's JWT lacks a value that the join rule requires",
    remedy:
      "If the machine is yours, correct its account or role, or the join rule's claims. Otherwise, investigate the machine at that address",
  },
  JOIN_NAME_MISMATCH: {
    meaning: 'the join rule does not give the machine this name',
    remedy:
      "If the machine is yours, correct its host name, or the join rule's identity and names. Otherwise, investigate the machine at that address",
  },
  JOIN_RULE_UNKNOWN: {
    meaning: "the provisioner does not have the token's join rule",
    remedy:
      'Add the rule to join on every provisioner and restart them, or give the machine a token for another rule',
  },
  TPM_UNAVAILABLE: {
    meaning: 'the name needs a TPM, and the machine has none that it can use',
    remedy:
      'If the machine is yours, enable its TPM 2.0, install tpm2-tools and a current agent, and check that slipway agent status shows the TPM',
  },
  TPM_MISMATCH: {
    meaning: 'the machine does not have the TPM that is listed for the name',
    remedy:
      'Investigate the machine at that address. If it is yours, put a hash from its slipway agent status into attestation.tpm',
  },
  TPM_CERTIFICATE_INVALID: {
    meaning: "the certificate of the machine's TPM does not verify",
    remedy:
      "Add the manufacturer's root and intermediate CAs to attestation.tpm_ca, or list a key of the TPM that has a certificate",
  },
  TPM_NOT_LISTED: {
    meaning: 'every name needs a TPM, and none is listed for this one',
    remedy: "Add the name to attestation.tpm, with a hash from the machine's slipway agent status",
  },
} as const satisfies Table;

/** Why a run failed. */
export const runFailures = {
  UNREACHABLE: {
    meaning: 'the node is unreachable',
    remedy: [
      only(
        'DIALLED',
        'Check that the agent is running, that the provisioner can reach its port, and that node_networks allows its address. If the node is behind a NAT or a proxy, or in a swarm, set trust_advertised_host in discovery',
      ),
      only('CALLS_HOME', 'Check that the agent is running and can reach discovery'),
    ],
    rollout: 'RETRY',
    renewal: 'WHOLE_NODE',
    mayHaveLeft: true,
  },
  IDENTITY_MISMATCH: {
    meaning: 'a different node responded at the address',
    remedy:
      'If the address was reassigned, the next report corrects it. Otherwise, look for two machines behind one address, which need trust_advertised_host in discovery',
    mayHaveLeft: true,
  },
  NOT_PROVISIONING: {
    meaning: 'the node is no longer in provisioning mode',
    remedy: 'Nothing, if the node is configured. Otherwise, return it to provisioning mode',
  },
  AGENT_TOO_OLD: {
    meaning: 'its agent was too old',
    remedy: [
      "Upgrade the agent's package on the node",
      step('EDIT', 'If the node is managed, set agent_release in SOURCE instead'),
    ],
    rollout: 'EXEMPT',
  },
  FEATURE_MISSING: {
    meaning: 'the agent lacks a required feature',
    remedy:
      'Give the node a provisioning token, make it managed, correct agent_release, or disable the feature',
  },
  PROOF_INVALID: {
    meaning: 'the node has a different provisioning secret',
    remedy:
      "Add the node's secret to token or token_file. During a rotation, list both the old and the new secret",
  },
  SECRET_MISMATCH: {
    meaning: "the secret in the node's token differs from the one that its agent uses",
    remedy:
      'Check how the node was built: its token and its agent use different secrets. If the token setting is empty, set it',
  },
  RPC_FAILED: {
    meaning: 'an RPC to the node failed',
    remedy: ["Check the agent's log", step('EDIT', 'If the node rejected its configuration, correct SOURCE')],
    mayHaveLeft: true,
  },
  MESSAGE_TOO_LARGE: {
    meaning: 'a message exceeded the size limit',
    remedy: 'Increase max_inventory, or reduce the size of the facts or the configuration',
  },
  REPLY_INVALID: {
    meaning: "the node's reply violates the node contract",
    remedy: "Check the agent's version and report the bug",
  },
  RUN_TIMEOUT: { meaning: 'the run timed out', remedy: 'Find the slow step, or increase run_timeout' },
  TOKEN_INVALID: {
    meaning: "the node's provisioning token is not valid for this site",
    remedy:
      'Check the node\'s token with "slipway token verify". Give the node a token for this site, or set jwt_verify_cert to the signer\'s public key, not its seed. If you did not issue the token, investigate the node',
  },
  TOKEN_REVOKED: {
    meaning: "the node's provisioning token is revoked",
    remedy: 'Give the node a new token and restart its agent, unless it is meant to be locked out',
  },
  IDENTITY_NOT_ALLOWED: {
    meaning: "the node's provisioning token is for other identities",
    remedy: "Correct the node's identity, or give it a token whose --identity patterns match it",
  },
  TOKEN_EXHAUSTED: {
    meaning: "the node's provisioning token has no use left",
    remedy: ['Give the node a new token, or approve it', approve],
    origin: 'APPROVAL_REQUIRED',
  },
  KEY_MISMATCH: {
    meaning: 'the name is bound to another node key',
    remedy: ['Approve the machine that claims the name only if it replaces the node', approve],
  },
  KEY_REQUIRED: {
    meaning: 'the node has no node key',
    remedy: 'Give the node an agent that has a node key, or set node_keys to optional',
  },
  NODE_RETIRED: {
    meaning: 'the name is retired',
    remedy:
      'Switch the machine off. To use the name again, run "slipway identity forget NAME", then reset or approve the machine',
  },
  BINDINGS_LIMIT: {
    meaning: 'the site has reached its limit of bindings',
    remedy: 'Run "slipway identity forget" for unused names, or increase records.max_count',
  },
  KEY_PROOF_INVALID: {
    meaning: 'the node failed to prove possession of its key',
    remedy: "Check the agent's version. If it is correct, investigate which machine responds at that address",
  },
  KEY_CHANGED: {
    meaning: "the node's key does not match the credentials issued for it",
    remedy: [
      'Look for a second provisioner',
      only(
        'HELPER',
        'Make the helper sign the certificate request in its input, or omit certificate from its reply',
      ),
    ],
  },
  CSR_INVALID: {
    meaning: "the node's certificate request is invalid",
    remedy: "Check the agent's version. If it is correct, investigate which machine responds at that address",
  },
  CSR_DENIED: {
    meaning: 'a name in the certificate request is denied',
    remedy:
      'Nothing, if cert_deny_list and cert_allowed_names are correct: no certificate is issued for that name',
  },
  CERTIFICATE_DENIED: {
    meaning: 'a certificate would hold a role in this site, or has a denied name',
    remedy: step(
      'EDIT',
      "Investigate why the node has that name. If it is legitimate, narrow tls.roles or cert_deny_list, request other names, or sign nodes' certificates with a CA that is not in tls.ca",
    ),
    endsWithEdit: true,
  },
  KEY_INVALID: {
    meaning: 'SOURCE supplied an unusable private key',
    remedy: step(
      'EDIT',
      'Supply the unencrypted RSA or EC key of the certificate in PEM, enable features.jwt, or make SOURCE omit key',
    ),
    endsWithEdit: true,
  },
  SERVER_CLAIMS_EXPIRED: {
    meaning: 'SOURCE gave an expiry time that has passed or is too close',
    remedy: step(
      'EDIT',
      'Fix exp in SOURCE: a number below 1000000000 means seconds from now, and a larger one means Unix seconds',
    ),
    endsWithEdit: true,
  },
  SIGNING_FAILED: {
    meaning: 'the server token or a certificate could not be signed',
    remedy:
      "Check jwt_signing_key and jwt_signing_token. For a certificate, check the certificates settings and Vault's role",
  },
  PROFILE_FAILED: {
    meaning: 'its profile could not be rendered',
    remedy: step('EDIT_PROFILES', "Fix the template at the file and line in the message, or the node's data"),
    endsWithEdit: true,
    provesFailure: true,
  },
  SECRET_MISSING: {
    meaning: 'a secret is missing or unusable',
    remedy: [
      only(
        'PUBLISHING',
        'Store the secret with "slipway secret set", or provide a readable file in secrets_dir',
      ),
      only(
        'NOT_PUBLISHING',
        "Provide the secret's file, readable by the provisioner's user. No restart is needed",
      ),
      only('CLUSTER', 'Every member needs the file'),
      only('CONFIGURED', 'Updates leave it alone while the secret is missing'),
    ],
    origin: 'SECRET_MISSING',
    rollout: 'EXEMPT',
    isWithdrawn: true,
    endsWithEdit: true,
  },
  EMPTY_CONFIGURATION: {
    meaning: 'SOURCE gave it no configuration',
    remedy: step('EDIT', 'Make SOURCE give the node a configuration, or defer it'),
    endsWithEdit: true,
  },
  FENCE_AHEAD: {
    meaning: 'the node has a fence from a provisioner whose clock is far ahead',
    remedy: step(
      'RUN',
      'Correct the clocks, then run "slipway provision NAME --force". Otherwise, the node rejects runs until the time of the fence has passed',
    ),
  },
  PROVISIONING_ENABLED: {
    meaning: 'the configuration would leave the node in provisioning mode',
    remedy: step('EDIT', 'Make SOURCE set "plugin.choria.server.provision": "false"'),
    provesFailure: true,
  },
  RESTARTED_UNCONFIGURED: {
    meaning: 'the node restarted but is still in provisioning mode',
    remedy: "Check the node's log and disk: its configuration is being discarded",
  },
  ...proofFailures,
  ...helperFailures,
} as const satisfies Table;

/** Why a requested upgrade did not happen. */
export const upgradeFailures = {
  UPGRADE_REFUSED: {
    meaning: 'SOURCE requested an upgrade that cannot be started',
    remedy: step(
      'EDIT',
      'Set upgrades_repository or upgrades_optional, or make SOURCE omit upgrade for such nodes',
    ),
    endsWithEdit: true,
  },
  UPGRADE_RPC_FAILED: {
    meaning: 'the node failed to install the requested release',
    remedy: "Check the agent's log, that upgrades_repository has the release, and that the node can reach it",
  },
  UPGRADE_LOOP: {
    meaning: 'repeated upgrades have no effect or alternate between versions',
    remedy: [
      step(
        'EDIT',
        'Check which release the repository serves for that version, and which version SOURCE requests',
      ),
      'A manual retry resets the count of upgrades, which otherwise expires after two hours',
    ],
  },
} as const satisfies Table;

const refusal: Cause = {
  meaning: 'SOURCE refuses it',
  remedy: [
    step('EDIT', 'If the node is yours, make SOURCE accept it'),
    only('NEW', 'If it is not yours, investigate its machine, whose address "slipway host NAME" shows'),
    only(
      'CONFIGURED',
      'While it is refused, it keeps its files, but its credentials will expire. If it is not yours, run "slipway identity retire NAME"',
    ),
  ],
  renewal: 'WHOLE_NODE',
  endsWithEdit: true,
};

/** The reasons that a node's record can have. */
export const recordFailures = {
  ...runFailures,
  ...upgradeFailures,
  NODE_REFUSED: refusal,
  CONFIRMATION_MISSED: {
    meaning: 'the node did not confirm its configuration in time',
    remedy: [
      only('NEW', "Check the node's log. If the node is up, check that its agent can reach discovery"),
      only('CONFIGURED', "Check in the node's log why it did not activate the files"),
    ],
    isOverdue: true,
    isAfterDelivery: true,
  },
  ACTIVATION_FAILED: {
    meaning: 'the activation failed',
    remedy: step('EDIT', "Fix or revert SOURCE, or fix the node's hooks"),
    renewal: 'ON_NODE',
    isAfterDelivery: true,
    provesFailure: true,
  },
  ROLLBACK_FAILED: {
    meaning: 'the activation and its rollback failed',
    remedy: [
      "Check the node's workload now, because it may be down",
      step('EDIT', 'Fix the cause on the node or in SOURCE'),
    ],
    renewal: 'ON_NODE',
    isAfterDelivery: true,
    provesFailure: true,
  },
  NODE_GONE: {
    meaning: 'the node stopped reporting',
    remedy: 'Check that the node is running and that its agent can reach discovery',
  },
} as const satisfies Table;

/** Why a run was deferred. Such a run has no reason, because programs take a reason for a failure. */
export const deferrals = {
  PROFILE_DEFERRED: {
    meaning: 'its profile defers it',
    remedy: step('EDIT_PROFILES', 'When the node is to be configured, remove defer from its profile'),
    deferredBy: 'SOURCE',
    endsWithEdit: true,
  },
  HELPER_DEFERRED: {
    meaning: 'the helper deferred it',
    remedy: [
      only('PROFILES', step('EDIT_PROFILES', 'If the node should have a profile, add one that matches it')),
      'Check why the helper defers the node',
    ],
    deferredBy: 'SOURCE',
  },
  NO_PROFILE: {
    meaning: 'no profile matches it',
    remedy: step('EDIT_PROFILES', "Add a profile that matches the node, or correct a profile's match"),
    deferredBy: 'SOURCE',
    endsWithEdit: true,
  },
  NO_REVISION: {
    meaning: 'no revision of the profiles is in use',
    remedy: 'Publish the profiles with "slipway apply"',
    origin: 'NO_REVISION',
    deferredBy: 'SOURCE',
    endsWithEdit: true,
  },
  FACTS_MISSING: {
    meaning: 'its agent could not collect a fact that it needs',
    remedy:
      "If this persists, look for facts_incomplete in the agent's log. Fix the cause, or set the fact in the node's facts_dir",
    deferredBy: 'NODE',
    rollout: 'EXEMPT',
  },
  NODE_DEFERRED: {
    meaning: 'the node asked for a later attempt',
    remedy: "If this persists, check the agent's log",
    deferredBy: 'NODE',
    mayHaveLeft: true,
  },
  SIGNER_UNAVAILABLE: {
    meaning: 'the certificate signer is unavailable',
    remedy: 'Fix the signer. No restart is needed',
    origin: 'SIGNER_UNAVAILABLE',
    deferredBy: 'SIGNER',
  },
  AGENT_DOWNLOADING: {
    meaning: 'it is downloading its agent',
    remedy: 'Wait for the download',
    deferredBy: 'DOWNLOAD',
  },
  STORE_UNAVAILABLE: {
    meaning: "the site's store is unavailable",
    remedy: 'Run "slipway status", which shows the fault',
    origin: 'STORE_UNWRITABLE',
    deferredBy: 'ENROLMENT',
  },
  PROOF_OUTDATED: {
    meaning: 'the rules for its name changed during the run',
    remedy: 'Wait for the next attempt',
    deferredBy: 'ENROLMENT',
  },
  APPROVAL_REQUIRED: {
    meaning: "it needs an operator's approval",
    remedy: approve,
    origin: 'APPROVAL_REQUIRED',
    deferredBy: 'ENROLMENT',
  },
  ENROLMENT_CLOSED: {
    meaning: 'enrolment is closed',
    remedy:
      'The store is new, restored or failed over. Run "slipway identity open", unless "slipway status" shows a step that comes first',
    origin: 'ENROLMENT_CLOSED',
    deferredBy: 'ENROLMENT',
  },
  ISSUER_UNAVAILABLE: {
    meaning: 'the JWT issuer is unavailable',
    remedy:
      "Check the issuer, the machine's join_command, and that the provisioner can load the rule's keys. The machine is retried automatically. If it is not yours, investigate its address",
    deferredBy: 'ENROLMENT',
  },
} as const satisfies Table;

export const causes = {
  ...recordFailures,
  ...deferrals,
  PROFILE_REFUSED: {
    ...refusal,
    meaning: 'its profile refuses it',
    refines: 'NODE_REFUSED',
    source: 'PROFILE',
  },
  HELPER_REFUSED: { ...refusal, meaning: 'the helper refuses it', refines: 'NODE_REFUSED', source: 'HELPER' },
  CONFIGURATION_REJECTED: {
    meaning: 'the node rejected its configuration',
    remedy: step('EDIT', 'Correct the field that the message names in SOURCE, or prepare the node for it'),
    refines: 'RPC_FAILED',
    isAfterDelivery: true,
    provesFailure: true,
  },
  CUT_OFF: {
    meaning: 'the change cut it off from the site',
    remedy: step(
      'EDIT',
      'Unless the network was down, fix or revert the change that cut the node off, such as a firewall rule or a route',
    ),
    refines: 'ACTIVATION_FAILED',
  },
  DISCOVERY_DOWN: {
    meaning: 'discovery was down during the update',
    remedy:
      'The content does not count as failed. Make sure that discovery is running again before you retry',
    refines: 'ACTIVATION_FAILED',
    rollout: 'COUNT',
  },
  AGENT_UPGRADE_FAILED: {
    meaning: 'its agent could not be upgraded',
    remedy: step('EDIT', "Correct agent_release, or the cause on the archive's server or on the node"),
    refines: 'ACTIVATION_FAILED',
  },
  AGENT_FELL_BACK: {
    meaning: 'its new agent did not stay up',
    remedy: step(
      'EDIT',
      "Find the cause in the log of the node's agent. Repair the node, or correct or revert agent_release",
    ),
    refines: 'ACTIVATION_FAILED',
  },
  CONFIGURED_ELSEWHERE: {
    meaning: 'it has a configuration from elsewhere',
    remedy: 'Check the machine. If it is yours, run "slipway reprovision NAME"',
    refines: 'NOT_PROVISIONING',
  },
  // Only updates, renewals and plans have the remaining reasons.
  DEFERRED: {
    meaning: 'the run is deferred',
    remedy: step('EDIT', 'Check why SOURCE or the node defers the run'),
  },
  FROZEN: {
    meaning: 'its profile freezes it',
    remedy: step('EDIT_PROFILES', 'To unfreeze the node, remove the defer that matches it from the profiles'),
    rollout: 'SKIP',
    isWithdrawn: true,
  },
  NOT_UPDATABLE: {
    meaning: 'the node cannot take this change as an update',
    remedy: step(
      'EDIT',
      'Check that the node is enrolled and its agent is current, and that SOURCE still gives it its certificates',
    ),
    rollout: 'COUNT',
  },
  SERVICE_NOT_STOPPED: {
    meaning: 'the node has the new files, but could not stop a dropped service',
    remedy: 'Stop the service on the node, and then clear the finding as "slipway why NAME" describes',
    rollout: 'COUNT',
    keepsFiles: true,
  },
  SERVICE_UNVERIFIED: {
    meaning: "the node has the new files, but a hook was interrupted and its service's state is unknown",
    remedy: 'Check the service on the node, and then clear the finding as "slipway why NAME" describes',
    rollout: 'COUNT',
    keepsFiles: true,
  },
  SERVICE_UNREPAIRED: {
    meaning: 'the node still has an earlier finding about a service',
    remedy: 'Follow the advice of "slipway why NAME"',
    rollout: 'EXEMPT',
  },
  NODE_BUSY: {
    meaning: 'another operation has the node',
    remedy: 'Wait for that operation',
    rollout: 'COUNT',
  },
  PROFILES_CHANGED: {
    meaning: 'the profiles changed after the plan',
    remedy: 'Review the changed profiles with "slipway plan"',
    rollout: 'STOP',
    isWithdrawn: true,
  },
  PLAN_CHANGED: {
    meaning: 'its content changed after the plan',
    remedy: 'Review the effect of the node\'s new facts with "slipway plan NAME"',
    rollout: 'EXEMPT',
  },
  PROFILE_LOST: {
    meaning: 'no profile matches it any more',
    remedy: [
      step('EDIT_PROFILES', "Updates leave the node alone. Correct the profile's match or the data file"),
      only('HELPER', 'To pass the node to the helper, see "slipway plan NAME --allow-removal"'),
    ],
    rollout: 'EXEMPT',
  },
  REMOVAL_NOT_PLANNED: {
    meaning: 'the update would make an unplanned removal',
    remedy: step('EDIT', 'Check that SOURCE still gives the node its certificates'),
    rollout: 'EXEMPT',
  },
  CONTENT_UNKNOWN: {
    meaning: 'it has content that is newer than the store, and the command did not name it',
    remedy: replaceUnknownContent,
    rollout: 'EXEMPT',
    isWithdrawn: true,
  },
  NOT_SEEN_SINCE_RESTORE: {
    meaning: 'it has not checked in since a restore or a failover, so it may have newer content',
    remedy: [
      "Start the node's agent, and repeat the command",
      'Once you have run "slipway identity open", an update treats the node as absent',
    ],
    rollout: 'EXEMPT',
    isWithdrawn: true,
  },
  SITE_UNAVAILABLE: {
    meaning: 'the site could not send it',
    remedy: 'Check "slipway status" for a fault of the signer or the store',
    rollout: 'RETRY_THEN_STOP',
    isWithdrawn: true,
  },
  TIMEOUT: {
    meaning: 'the wait ended first',
    remedy: 'Check why the step in the message is slow, or pass a longer --wait',
    isOverdue: true,
  },
  CANCELLED: {
    meaning: 'the run was cancelled',
    remedy: 'Unless its rollout was stopped, check that "slipway status" shows no pause or fault',
    rollout: 'STOP',
    renewal: 'WHOLE_NODE',
    isWithdrawn: true,
  },
  PATH_NOT_ALLOWED: {
    meaning: 'its agent may not write a path',
    remedy: step(
      'EDIT',
      "Correct the path, or add its directory to allowed_paths in the node's agent.yaml and restart the agent. For a managed node, add it to a service's paths in the profile",
    ),
  },
  NO_DELIVERY: {
    meaning: "the provisioner has not stored the node's last configuration",
    remedy: step('UPDATE', 'Run "slipway update NAME"; later plans cover the node'),
  },
  NODE_REVERTED: {
    meaning: "the node has an earlier configuration than the helper's last delivery",
    remedy: step('UPDATE', 'Run "slipway update NAME"'),
  },
  DIGEST_KEY_CHANGED: {
    meaning: "the digests of the node's last configuration have another key",
    remedy: step('UPDATE', 'Restore the previous digest_key_file, or run "slipway update NAME"'),
  },
  INPUT_TOO_LARGE: {
    meaning: "the node's inventory was too large to store",
    remedy: "Reduce the node's facts. An update still sends nothing if nothing has changed",
  },
  HELPER_NOT_CALLED: {
    meaning: 'the node matches no profile, and helper_dry_run is off',
    remedy: [
      only(
        'PROFILES',
        step('EDIT_PROFILES', "Add a profile that matches the node, or correct a profile's match"),
      ),
      'If the helper is meant to configure the node, and changes nothing when its input has dry_run, set helper_dry_run: true',
    ],
  },
  INSPECTION_PENDING: {
    meaning: "the node's facts or files have changed, and have not been fetched yet",
    remedy: "Wait for the node's next check-in, after which the provisioner fetches its changed facts",
  },
  REPLACEMENT_PENDING: {
    meaning: 'another machine may have replaced the node',
    remedy: 'See "slipway why NAME"',
  },
  PLAN_TIMEOUT: {
    meaning: "the node's evaluation did not finish before the call's deadline",
    remedy: 'Pass a longer --timeout',
  },
} as const satisfies Table;

const byCode: ReadonlyMap<string, Cause> = new Map(Object.entries(causes));

/**
 * Returns the row of a code, or undefined if this release does not know it.
 *
 * @param exact its row is returned instead if it refines `code`
 */
export function findCause(code = '', exact = ''): Cause | undefined {
  const refined = byCode.get(exact);
  return refined?.refines === code ? refined : byCode.get(code);
}

/** See {@link Cause.provesFailure}. A more exact cause can add the proof, or take it away by its effect on rollouts. */
export function provesFailure(reason: string, cause?: string): boolean {
  const exact = findCause(reason, cause);
  return exact?.rollout === undefined && (exact?.provesFailure ?? findCause(reason)?.provesFailure) === true;
}

/** See {@link Cause.isWithdrawn}. */
export function isWithdrawn(reason: string | undefined): boolean {
  return findCause(reason)?.isWithdrawn === true;
}
