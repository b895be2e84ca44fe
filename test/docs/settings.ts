// Renders the reference of settings from the programs' schemas, with one table for each region of the page.

import { isDeepStrictEqual } from 'node:util';
import { agentSchema } from '../../services/agent/config.ts';
import { discoverySchema } from '../../services/discovery/config.ts';
import { provisionerSchema } from '../../services/provisioner/config.ts';
import { markdownTable, type Regions } from './markdown.ts';
import { type SettingRow, settingRows } from './setting-rows.ts';

/** The provisioner's tables. A setting goes into the first one whose pattern matches its path. */
const provisionerTopics: Readonly<Record<string, RegExp>> = {
  profiles: /^(profiles|publish|require_newer_commit|secrets_dir|digest_key_file)$/,
  updates: /^(reconnect_timeout|update_catch_up|keep_originals)$/,
  helper: /^(helper|features\.files)/,
  upgrades: /^(upgrade|features\.upgrades)/,
  runs: /^(workers|queue_limit|hold|backoff_max|restart_splay|max_inventory)$|_timeout$/,
  enrolment: /^(token|jwt_|server_jwt_|node_keys|node_discovery|empty_store|attestation\.|features\.)/,
  join: /^join/,
  certificates: /^(cert|ca_statements)/,
  webhooks: /^webhooks/,
  cluster: /^(cluster\.|leader_election)/,
  service: /./,
};

/** @throws Error if a setting has no description */
export function settingRegions(): Regions {
  const discovery = settingRows(discoverySchema);
  const provisioner = settingRows(provisionerSchema);
  const common = discovery.filter((row) => includes(provisioner, row));
  return {
    both: table(common),
    discovery: table(discovery.filter((row) => !includes(common, row))),
    ...provisionerRegions(provisioner.filter((row) => !includes(common, row))),
    agent: table(settingRows(agentSchema)),
  };
}

function provisionerRegions(rows: readonly SettingRow[]): Regions {
  const topics = Object.entries(provisionerTopics);
  const topicOf = ({ path }: SettingRow) => topics.find(([, pattern]) => pattern.test(path))?.[0];
  return Object.fromEntries(
    topics.map(([topic]) => [`provisioner-${topic}`, table(rows.filter((row) => topicOf(row) === topic))]),
  );
}

function includes(rows: readonly SettingRow[], row: SettingRow): boolean {
  return rows.some((other) => isDeepStrictEqual(other, row));
}

function table(rows: readonly SettingRow[]): string {
  const body = rows.map(({ path, defaultValue, meaning }) => [`\`${path}\``, defaultValue, meaning]);
  return markdownTable([['Setting', 'Default', 'Meaning'], ...body]);
}
