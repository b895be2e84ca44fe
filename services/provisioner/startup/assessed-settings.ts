// Classifies each setting by its effect on assessments, which are the stored results of nodes' plans.

import type { ProvisionerConfig } from '../config.ts';
import type { Trust } from './trust.ts';

type Effect =
  /** {@link assessedSettings} includes it, so that every node is assessed again after a change. */
  | 'DIRECT'
  /** It selects something that the digest of an assessment covers, such as profiles, a CA, a key or a binding. */
  | 'INDIRECT'
  | 'NONE';

/** A group has one effect, or one for each of its settings. */
type Effects<Group> = {
  readonly [Name in keyof Group]-?: Effect | (Group[Name] extends object ? Effects<Group[Name]> : never);
};

/** A new setting does not compile until it is listed here. A test compares the table with {@link assessedSettings}. */
export const settingEffects: Effects<ProvisionerConfig> = {
  features: 'DIRECT',
  node_keys: 'DIRECT',
  helper: 'DIRECT',
  server_jwt_validity: 'DIRECT',
  upgrades_optional: 'DIRECT',
  upgrades_repository: 'DIRECT',
  cert_deny_list: 'DIRECT',
  cert_allowed_names: 'DIRECT',

  tls: { roles: 'DIRECT', mode: 'INDIRECT', ca: 'INDIRECT', cert: 'INDIRECT', key: 'NONE', groups: 'NONE' },
  attestation: { tpm: 'INDIRECT', tpm_ca: 'NONE', required: 'NONE' },
  certificates: {
    ca_cert: 'INDIRECT',
    ca_key: 'INDIRECT',
    ssh_ca_key: 'INDIRECT',
    require_server_auth: 'INDIRECT',
    vault: {
      url: 'INDIRECT',
      namespace: 'INDIRECT',
      mount: 'INDIRECT',
      role: 'INDIRECT',
      token_file: 'NONE',
      ca_file: 'NONE',
      timeout: 'NONE',
    },
  },

  profiles: 'INDIRECT',
  publish: 'INDIRECT',
  secrets_dir: 'INDIRECT',
  digest_key_file: 'INDIRECT',
  digestKey: 'INDIRECT',
  discovery: 'INDIRECT',
  join: 'INDIRECT',

  // These affect only the parts of a plan that are never stored: the helper's reply, and the effects of an update.
  helper_dry_run: 'NONE',
  reconnect_timeout: 'NONE',

  backoff_max: 'NONE',
  backup_within: 'NONE',
  require_newer_commit: 'NONE',
  ca_statements: 'NONE',
  cluster: 'NONE',
  confirm_timeout: 'NONE',
  data_dir: 'NONE',
  empty_store: 'NONE',
  events: 'NONE',
  expiry_files: 'NONE',
  external_alerts: 'NONE',
  helper_breaker: 'NONE',
  helper_concurrency: 'NONE',
  helper_mode: 'NONE',
  helper_timeout: 'NONE',
  hold: 'NONE',
  identify_timeout: 'NONE',
  interval: 'NONE',
  jwt_signing_key: 'NONE',
  jwt_signing_token: 'NONE',
  jwt_verify_cert: 'NONE',
  keep_originals: 'NONE',
  leader_election: 'NONE',
  lifecycle_component: 'NONE',
  listen: 'NONE',
  logfile: 'NONE',
  loglevel: 'NONE',
  max_inventory: 'NONE',
  member: 'NONE',
  monitor_host: 'NONE',
  monitor_port: 'NONE',
  node_discovery: 'NONE',
  node_networks: 'NONE',
  pendingRestore: 'NONE',
  queue_limit: 'NONE',
  records: 'NONE',
  restart_splay: 'NONE',
  revoked_tokens: 'NONE',
  rpc_timeout: 'NONE',
  run_timeout: 'NONE',
  shutdown_grace: 'NONE',
  site: 'NONE',
  siteDirectory: 'NONE',
  token: 'NONE',
  token_file: 'NONE',
  tokens: 'NONE',
  update_catch_up: 'NONE',
  upgrade_timeout: 'NONE',
  webhooks: 'NONE',
  workers: 'NONE',
};

/** Returns the settings on which a node's assessment depends, as JSON data. */
export function assessedSettings(config: ProvisionerConfig, trust: Pick<Trust, 'tls' | 'tpms'>): unknown {
  return [
    [config.features, config.node_keys, config.helper !== undefined, trust.tpms !== undefined],
    [config.server_jwt_validity, config.upgrades_optional, config.upgrades_repository],
    [config.cert_deny_list?.toSorted(), config.cert_allowed_names?.toSorted()],
    [config.tls.roles, trust.tls?.files.current.caPem],
  ];
}
