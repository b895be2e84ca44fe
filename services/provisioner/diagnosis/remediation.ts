// Defines the advice for each failure reason. Run "npm run docs" after a change, to update the manual.

import { proofAdvice } from '../../../shared/refusals/advice.js';
import type { RecordReason } from '../model/node-record.js';
import type { FailureReason, RefusalReason, UpgradeFailureReason } from '../model/outcome.js';

export type Reason = FailureReason | UpgradeFailureReason | RefusalReason;

export const adviceByReason: Readonly<Record<Reason, string>> = {
  UNREACHABLE:
    'Check that the agent is running, that the provisioner can reach its port, and that node_networks allows its address. If the node is behind a NAT or a proxy, or in a swarm, set trust_advertised_host in discovery',
  IDENTITY_MISMATCH:
    'If the address was reassigned, the next report corrects it. Otherwise, look for two machines behind one address, which need trust_advertised_host in discovery',
  NOT_PROVISIONING: 'Nothing, if the node is configured. Otherwise, return it to provisioning mode',
  FEATURE_MISSING:
    'Give the node a provisioning token, upgrade its agent, make it managed, or disable the feature',
  PROOF_INVALID:
    "Add the node's secret to token or token_file. During a rotation, list both the old and the new secret",
  SECRET_MISMATCH:
    'Check how the node was built: its token and its agent use different secrets. If the token setting is empty, set it',
  RPC_FAILED:
    "Check the preceding STEP_FAILED events and the agent's log. If Configure failed with INVALID_ARGUMENT, check the profile or the helper's reply",
  MESSAGE_TOO_LARGE: 'Increase max_inventory, or reduce the size of the facts or the configuration',
  REPLY_INVALID: "Check the agent's version and report the bug",
  RUN_TIMEOUT: 'Find the slow step, or increase run_timeout',
  TOKEN_INVALID:
    "Give the node a token for this site, or set jwt_verify_cert to the signer's public key. If the message mentions a seed, jwt_verify_cert holds the private key by mistake. If you did not issue the token, investigate the node",
  TOKEN_REVOKED:
    'If the node is yours, give it a new token and restart its agent. Otherwise, investigate the machine at that address',
  IDENTITY_NOT_ALLOWED: "Correct the node's identity, or give it a token whose --identity matches",
  TOKEN_EXHAUSTED:
    'Give the node a new token, or verify its node key and run slipway identity approve NAME FINGERPRINT',
  KEY_MISMATCH:
    'Investigate the machine at that address. If it replaces the node, see slipway identity pending',
  KEY_REQUIRED: "Upgrade the node's agent, or set node_keys to optional",
  NODE_RETIRED: 'Nothing. To use the name again, run slipway identity forget NAME',
  BINDINGS_LIMIT: 'Run slipway identity forget for unused names, or increase records.max_count',
  ...proofAdvice,
  KEY_PROOF_INVALID:
    "Check the agent's version. If it is correct, investigate which machine responds at that address",
  KEY_CHANGED:
    'Look for a second provisioner. Make the helper sign the certificate request in its input, or omit certificate from its reply',
  CSR_INVALID:
    "Check the agent's version. If it is correct, investigate which machine responds at that address",
  CSR_DENIED:
    'Nothing, if cert_deny_list and cert_allowed_names are correct: no certificate is issued for that name',
  CERTIFICATE_DENIED:
    "Investigate why the node has that name. If it is legitimate, narrow tls.roles or cert_deny_list, request other names, or sign nodes' certificates with a CA that is not in tls.ca",
  KEY_INVALID:
    "Convert the key (openssl rsa -traditional), enable features.jwt, or omit key from the helper's reply",
  SERVER_CLAIMS_EXPIRED:
    "Fix exp in the helper's reply: a number below 1000000000 means seconds from now, and a larger one means Unix seconds",
  SIGNING_FAILED:
    "Check jwt_signing_key and jwt_signing_token. For a certificate, check the certificates settings and Vault's role",
  PROFILE_FAILED:
    "Fix the template at the file and line in the message, or the node's data. slipway helper test shows the result",
  SECRET_MISSING:
    'Provide the file that the message names, on every member of a cluster. No restart is needed',
  EMPTY_CONFIGURATION: 'Make the helper return a configuration, or defer to skip the node',
  FENCE_AHEAD:
    'Correct the clocks, then run slipway provision --force. Otherwise, the node rejects runs until the time of the fence has passed',
  PROVISIONING_ENABLED: 'Make the helper set "plugin.choria.server.provision": "false"',
  RESTARTED_UNCONFIGURED: "Check the node's log and disk: its configuration is being discarded",
  NODE_REFUSED:
    'If the node is yours, change the profiles, or change the helper and run slipway provision. Otherwise, investigate the machine at that address',
  UPGRADE_REFUSED:
    "Set upgrades_repository, omit upgrade from the helper's reply for such nodes, or set upgrades_optional",
  UPGRADE_RPC_FAILED:
    "Check the agent's log, that upgrades_repository has the release, and that the node can reach it",
  UPGRADE_LOOP:
    'Check which release the repository serves for that version, and which version the helper requests. After the fix, run slipway provision to reset the upgrade count, or wait two hours for it to expire',
  HELPER_TIMEOUT:
    'Make the helper faster, or increase helper_timeout. Check that no child process keeps its output open',
  HELPER_EXIT: 'Fix the helper. The message includes its standard error',
  HELPER_EMPTY: 'Make the helper print a reply. It can return defer to skip the node',
  HELPER_INVALID: "Fix the helper's reply at the position or key named in the message",
  HELPER_TOO_LARGE: "Reduce the size of the helper's reply",
  HELPER_NOT_FOUND:
    'Check that the helper setting names an executable file and that its interpreter is installed. No restart is needed',
};

/** The advice for the reasons that only records have. */
const adviceByRecordReason: Readonly<Record<RecordReason, string>> = {
  CONFIRMATION_MISSED: "Check the node's log. If the node is up, check that its agent can reach discovery",
  ACTIVATION_FAILED: "Fix the profile, the helper's reply or the node's hooks",
  ROLLBACK_FAILED: "Check the node's workload now, because it may be down, and fix the cause",
  NODE_GONE: 'Check that the node is running and that its agent can reach discovery',
};

const allAdvice: ReadonlyMap<string, string> = new Map(
  Object.entries({ ...adviceByReason, ...adviceByRecordReason }),
);

/** Returns the advice for a failure reason, or undefined for an unknown reason. */
export function adviceFor(reason = ''): string | undefined {
  return allAdvice.get(reason);
}

/** The advice for a failed update or renewal, if its reason is not listed above or needs another remedy. */
export const updateAdvice: ReadonlyMap<string, string> = new Map([
  ['DEFERRED', 'Check why the helper, the signer or the node deferred the run'],
  ['NODE_REFUSED', 'If the node is yours, change the profiles or the helper. Otherwise, retire it'],
  [
    'NOT_UPDATABLE',
    'Check that the node is enrolled and its agent is current, and that its profile still has its certificates. slipway plan shows what its profile needs',
  ],
  ['PROFILES_CHANGED', 'Review the changed profiles with slipway plan'],
  ['PLAN_CHANGED', "Review the effect of the node's new facts with slipway plan"],
  ['PROFILE_LOST', "Correct the profile's match or the data file"],
  ['REMOVAL_NOT_PLANNED', "Check that the node's profile still has its certificates"],
  ['SITE_UNAVAILABLE', 'Check slipway status for a fault of the signer or the store'],
  ['TIMEOUT', 'Check whether the helper or the node is slow, or pass a longer --wait'],
  ['CANCELLED', 'Unless its rollout was stopped, check that slipway status shows no pause or fault'],
  ['ACTIVATION_FAILED', "Fix or revert the profile or the helper's reply, or fix the node's hooks"],
  ['CONFIRMATION_MISSED', "Check in the node's log why it did not activate the files"],
]);

/** The advice for a plan that fails or is unknown, if its reason needs another remedy than above. */
export const planAdvice: ReadonlyMap<string, string> = new Map([
  [
    'PROFILE_LOST',
    'Updates leave the node alone. Correct the profile\'s match or the data file. To pass the node to the helper, see "slipway plan NAME --allow-removal"',
  ],
  [
    'SECRET_MISSING',
    'Updates leave the node alone, and its renewals continue. Provide the file, on every member of a cluster. No restart is needed',
  ],
  [
    'PATH_NOT_ALLOWED',
    "Correct the path, or add its directory to allowed_paths in the node's agent.yaml and restart the agent. For a managed node, add it to a service's paths in the profile",
  ],
  [
    'NODE_REFUSED',
    'The node keeps its files, but its renewals fail, so its credentials will expire. If it is yours, make the profiles or the helper accept it again. Otherwise, run "slipway identity retire NAME"',
  ],
  [
    'NO_DELIVERY',
    'If the site was restored, first check that it has your latest profiles. Then run "slipway update NAME"; later plans cover the node',
  ],
  ['NODE_REVERTED', 'Run "slipway update NAME"'],
  ['DIGEST_KEY_CHANGED', 'Restore the previous digest_key_file, or run "slipway update NAME"'],
  ['INPUT_TOO_LARGE', "Reduce the node's facts. An update still sends nothing if nothing has changed"],
  ['HELPER_NOT_CALLED', 'Make the helper honour dry_run in its input, then set helper_dry_run: true'],
  [
    'INSPECTION_PENDING',
    "Wait for the node's next check-in, after which the provisioner fetches its changed facts",
  ],
  ['NO_REVISION', 'Publish the profiles with "slipway apply"'],
  ['PLAN_TIMEOUT', 'Pass a longer --timeout'],
]);

/** Names one node, because forcing a whole selection would replace the credentials of all its nodes. */
export const restoreAdvice = 'To restore the delivered files, run "slipway update NAME --force"';
