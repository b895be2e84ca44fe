// Describes each failure reason in a few words. Run "npm run docs" after a change, to update the manual.

import type {
  FailureReason,
  RecordReason,
  RefusalReason,
  UpgradeFailureReason,
} from '../../../services/provisioner/offline/codes.js';

export const reasonMeanings: Readonly<Record<FailureReason | UpgradeFailureReason | RefusalReason, string>> =
  {
    UNREACHABLE: 'the node is unreachable',
    IDENTITY_MISMATCH: 'a different node responded at the address',
    NOT_PROVISIONING: 'the node is no longer in provisioning mode',
    FEATURE_MISSING: 'the agent lacks a required feature',
    PROOF_INVALID: 'the node has a different provisioning secret',
    SECRET_MISMATCH: "the secret in the node's token differs from the one that its agent uses",
    RPC_FAILED: 'an RPC to the node failed',
    MESSAGE_TOO_LARGE: 'a message exceeded the size limit',
    REPLY_INVALID: "the node's reply violates the node contract",
    RUN_TIMEOUT: 'the run timed out',
    TOKEN_INVALID: "the node's provisioning token is not valid for this site",
    TOKEN_REVOKED: "the node's provisioning token is revoked",
    IDENTITY_NOT_ALLOWED: "the node's provisioning token is for other identities",
    TOKEN_EXHAUSTED: "the node's provisioning token has no use left",
    KEY_MISMATCH: 'the name is bound to another node key',
    KEY_REQUIRED: 'the node has no node key',
    NODE_RETIRED: 'the name is retired',
    BINDINGS_LIMIT: 'the site has reached its limit of bindings',
    JOIN_JWT_MISSING: 'the name needs a JWT, and the machine cannot present one',
    JOIN_JWT_INVALID: "the machine's JWT is not valid",
    JOIN_CLAIM_MISMATCH: "the machine's JWT lacks a value that the join rule requires",
    JOIN_NAME_MISMATCH: 'the join rule does not give the machine this name',
    JOIN_RULE_UNKNOWN: "the provisioner does not have the token's join rule",
    TPM_UNAVAILABLE: 'the name needs a TPM, and the machine has none that it can use',
    TPM_MISMATCH: 'the machine does not have the TPM that is listed for the name',
    TPM_CERTIFICATE_INVALID: "the certificate of the machine's TPM does not verify",
    TPM_NOT_LISTED: 'every name needs a TPM, and none is listed for this one',
    KEY_PROOF_INVALID: 'the node failed to prove possession of its key',
    KEY_CHANGED: "the node's key does not match the credentials issued for it",
    CSR_INVALID: "the node's certificate request is invalid",
    CSR_DENIED: 'a name in the certificate request is denied',
    CERTIFICATE_DENIED: 'a certificate would hold a role in this site, or has a denied name',
    PROFILE_FAILED: "the node's profile could not be rendered",
    SECRET_MISSING: 'a secret that the node needs is missing or unusable',
    EMPTY_CONFIGURATION: 'the helper returned no configuration',
    KEY_INVALID: 'the helper returned an unusable private key',
    SERVER_CLAIMS_EXPIRED: 'the helper returned an expiry time that has passed or is too close',
    SIGNING_FAILED: 'the server token or a certificate could not be signed',
    FENCE_AHEAD: 'the node has a fence from a provisioner whose clock is far ahead',
    PROVISIONING_ENABLED: 'the configuration would leave the node in provisioning mode',
    RESTARTED_UNCONFIGURED: 'the node restarted but is still in provisioning mode',
    NODE_REFUSED: 'the helper or a profile refused the node',
    UPGRADE_REFUSED: 'the helper requested an upgrade that cannot be started',
    UPGRADE_RPC_FAILED: 'the node failed to install the requested release',
    UPGRADE_LOOP: 'repeated upgrades have no effect or alternate between versions',
    HELPER_TIMEOUT: 'the helper timed out',
    HELPER_EXIT: 'the helper exited with an error',
    HELPER_EMPTY: 'the helper printed nothing',
    HELPER_INVALID: "the helper's reply is invalid",
    HELPER_TOO_LARGE: "the helper's reply is too large",
    HELPER_NOT_FOUND: 'the helper could not be started',
  };

/** The reasons that only node records have. */
const recordMeanings: Readonly<Record<RecordReason, string>> = {
  CONFIRMATION_MISSED: 'the node did not confirm its configuration in time',
  ACTIVATION_FAILED: 'the node could not activate its configuration and rolled it back',
  ROLLBACK_FAILED: 'activation failed and so did the rollback, so the workload may be down',
  NODE_GONE: 'the node stopped reporting before it was provisioned',
};

const meanings: ReadonlyMap<string, string> = new Map(
  Object.entries({ ...reasonMeanings, ...recordMeanings }),
);

/** The reasons that a node record can have. */
export const recordReasons: readonly string[] = [...meanings.keys()];

/** Returns an empty string if the reason is empty or unknown to this version. */
export function describeReason(reason: string): string {
  return meanings.get(reason) ?? '';
}
