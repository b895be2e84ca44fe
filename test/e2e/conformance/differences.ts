// Accounts for each capability of the real agent that a managed mock node lacks, or that no probe can detect.
// capabilities.test.ts fails for a capability that is missing here, and for an entry that is no longer true.

/** Maps a capability to the reason why the mock node lacks it. */
type Exceptions = Readonly<Record<string, string>>;

const noIssuer = 'A JWT needs an issuer that knows the machine';
const noTpm = 'An attestation needs a real or emulated TPM';
const noHooks = 'A mock node runs no commands; the fault activate:fail stands in for a failing hook';
const noProcess = 'A mock node has no service manager, package or cloud-init';
const anyPath = "A mock node allows every path, and keeps the files in the node's own directory";

export const missingFeatures: Exceptions = {};

export const missingRpcs: Exceptions = {
  '/slipway.node.v1.JoinService/GetJoinJwt': noIssuer,
  '/slipway.node.v1.TpmService/GetTpmKeys': noTpm,
  '/slipway.node.v1.TpmService/ActivateCredential': noTpm,
};

export const missingFacts: Exceptions = {};

/** The optional members of Platform. */
export const missingPlatformMembers: Exceptions = {
  driftedPaths: 'A simulated release never falls back to the previous one',
  earlierAttributes: 'A mock node writes each file anew, so it has no attribute to reset',
  unstoppedServices: 'No hook runs, so none can fail to stop or restore a service',
};

/** The mock node's flag for each setting of agent.yaml. */
export const flagOfSetting: Readonly<Record<string, string>> = {
  discovery: '--discovery',
  jwt_file: '--jwt-file',
  ca: '--ca',
  identity: '--identity',
  listen: '--listen',
  call_home: '--call-home',
  call_home_keep_open: '--call-home-keep-open',
  advertise_host: '--advertise-host',
  labels: '--nodes-file',
  config_dir: '--dir',
  state_dir: '--dir',
  facts_dir: '--facts-file',
  managed: '--managed',
  loglevel: '--loglevel',
};

export const missingSettings: Exceptions = {
  provisioner_names: "A mock node accepts only the provisioner's default role",
  accept_machine: 'A mock node has no machine that its directory could be copied from',
  proxy: 'A mock node connects to discovery directly',
  join_command: noIssuer,
  tpm_tcti: noTpm,
  allowed_paths: anyPath,
  hooks: noHooks,
  services: noHooks,
  cloud_init_timeout: noProcess,
  exit_after_upgrade: noProcess,
  logfile: 'A mock node logs to standard output',
};

/** The fields of ConfigureRequest, and of its managed_json, that have the same effect on both agents. */
export const appliedFields: readonly string[] = [
  'configurationJson',
  'keyPem',
  'certificatePem',
  'caPem',
  'sslDir',
  'nodeEcdhPublic',
  'provisionerEcdhPublic',
  'serverJwt',
  'actionPolicies',
  'opaPolicies',
  'files',
  'directories',
  'tlsKey',
  'credentialsValidFor',
  'credentials',
  'namedKeys',
  'secrets',
  'managedJson',
  'managedJson.agent_release',
];

/** The fields that a mock node accepts, but does not act on. */
export const ignoredFields: Exceptions = {
  keepOriginals: 'A mock node has no files of its own',
  resetAttributes: 'A mock node writes each file anew, so no file keeps an earlier attribute',
  reconnectTimeout: 'No hook runs, so an update cannot cut the node off',
  'managedJson.services': 'They are recorded with the hooks that would run',
  'managedJson.discovery': 'The addresses are recorded, and never contacted',
};
