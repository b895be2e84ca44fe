// Lists the settings that must be the same on every member, because they affect nodes or shared data.

import { createHash, createHmac } from 'node:crypto';
import { withoutSecrets } from '../../../shared/model/profiles-revision.ts';
import type { RevocationList } from '../../../shared/trust/revoked-tokens.ts';
import { joinPrefix, profileParts, type SettingDigests, webhookPrefix } from '../cluster/peer-settings.ts';
import type { ProvisionerConfig } from '../config.ts';
import { flattenConditions } from '../model/claim-conditions.ts';
import type { JoinRuleSettings } from '../model/join.ts';
import { readHeaders } from '../monitoring/webhooks/headers.ts';
import { readKeys } from '../monitoring/webhooks/signing.ts';
import { type CaSources, caSettings } from '../updates/site-ca/loaded-cas.ts';
import type { Trust } from './trust.ts';

/** Capacities, timeouts and paths are left out, because they may depend on the machine. */
const plainSettings = [
  'publish',
  'helper',
  'helper_dry_run',
  'update_catch_up',
  'keep_originals',
  'interval',
  'hold',
  'backoff_max',
  'confirm_timeout',
  'reconnect_timeout',
  'restart_splay',
  'max_inventory',
  'node_keys',
  'empty_store',
  'backup_within',
  'require_newer_commit',
  'server_jwt_validity',
  'upgrades_repository',
  'upgrades_optional',
] as const;
const unorderedSettings = [
  'discovery',
  'lifecycle_component',
  'node_networks',
  'cert_deny_list',
  'cert_allowed_names',
] as const;

/**
 * Returns the digests of the current values, including the content of files that are reloaded.
 *
 * @param key a secret, so that a digest cannot be used to guess its value
 */
export async function digestSettings(
  config: ProvisionerConfig,
  trust: Pick<Trust, 'tokens' | 'verificationKey' | 'revoked' | 'tpms'> & CaSources,
  key: string,
  profilesRevision: string | undefined,
  secretDigests: Readonly<Record<string, string>> = {},
): Promise<SettingDigests> {
  const webhooks = config.webhooks.map(async (webhook) => {
    const { name, url, format, interval, types, outcomes, secret_file: file } = webhook;
    const keys = (await readKeys(file).catch(() => [])).map((each) => each.toString('hex'));
    const headers = Object.entries(await readHeaders(webhook.headers).catch(() => ({}))).sort();
    // Members of adjacent releases must compute the same digest, so a webhook without these adds nothing.
    const extras = [...headers, ...(format === 'slack' ? [format, interval] : [])];
    return [
      webhookPrefix + name,
      [url.reveal(), types.toSorted(), outcomes.toSorted(), keys.sort(), ...extras],
    ] as const;
  });
  const { vault } = config.certificates;
  const values: (readonly [string, unknown])[] = [
    ...plainSettings.map((name) => [name, config[name]] as const),
    ...unorderedSettings.map((name) => [name, config[name]?.toSorted()] as const),
    ...(['features', 'events', 'records'] as const).flatMap((group) =>
      Object.entries(config[group]).map(([name, value]) => [`${group}.${name}`, value] as const),
    ),
    ['profiles', profilesRevision],
    [profileParts, profilesRevision && withoutSecrets(profilesRevision)],
    ...Object.entries(secretDigests).map(([name, value]) => [profileParts + name, value] as const),
    ['digest_key_file', config.digestKey?.reveal()],
    ['attestation', trust.tpms?.fingerprints],
    ...config.join.map((rule) => [joinPrefix + rule.name, comparedTerms(rule)] as const),
    ...Object.entries(await caSettings(trust)),
    // The URL may be that of a local Vault agent.
    ['certificates.vault', vault.url && [vault.namespace, vault.mount, vault.role]],
    ['cluster.synchronous_failover', config.cluster.synchronous_failover],
    [
      'token',
      trust
        .tokens()
        .map((token) => token.reveal())
        .sort(),
    ],
    ['jwt_verify_cert', (await trust.verificationKey())?.key.export({ type: 'spki', format: 'pem' })],
    ['revoked_tokens', digestList(trust.revoked())],
    ...(await Promise.all(webhooks)),
  ];
  const digest = (entry: unknown) => createHmac('sha256', key).update(JSON.stringify(entry)).digest('base64');
  return Object.fromEntries(values.map((entry) => [entry[0], digest(entry)]));
}

/** The source of the keys is left out, because it may depend on the machine. */
function comparedTerms({ issuer, claims, names, identity }: JoinRuleSettings): unknown {
  const conditions = flattenConditions(claims).map(({ path, values }) =>
    JSON.stringify([path, values.toSorted()]),
  );
  return [issuer, conditions.sort(), names.toSorted(), identity];
}

/** A list can have 100,000 entries, and rarely changes. */
const listDigests = new WeakMap<RevocationList, string>();

function digestList(list: RevocationList): string {
  return listDigests.getOrInsertComputed(list, () =>
    createHash('sha256')
      .update([...list].sort().join())
      .digest('base64'),
  );
}
