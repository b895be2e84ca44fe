// Creates a stopped site that publishes its profiles, and has one stored secret and one in a file.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { SecretStore } from '../../services/provisioner/content/profiles/secrets/secret-store.ts';
import { readDigestKey } from '../../services/provisioner/updates/deliveries/digest-key.ts';
import { Secret } from '../../shared/trust/secret.ts';
import { publishRevision, siteToBackUp, storesOf } from './backup-suite.ts';

export const otherKey = `${'x'.repeat(64)}\n`;

const profile = {
  name: 'web',
  match: { identity: 'web-*' },
  secrets: ['shared', 'stored'],
  files: [{ path: 'passwords', content: '{{ secrets.shared }} {{ secrets.stored }}' }],
};

/** Replaces top-level settings of a flat site's provisioner, and returns all of them. */
export function editSettings(site: string, changes: object): Record<string, object> {
  const path = join(site, 'provisioner.yaml');
  const settings = { ...parse(readFileSync(path, 'utf8')), ...changes };
  writeFileSync(path, stringify(settings));
  return settings;
}

/** @param url the URL of an empty database, or undefined for data_dir */
export async function siteWithStoredSecret(url?: string): ReturnType<typeof siteToBackUp> {
  const fixture = await siteToBackUp(url, ['--publish']);
  const { site } = fixture;
  mkdirSync(join(site, 'secrets'), { recursive: true });
  writeFileSync(join(site, 'secrets/shared'), 'a password', { mode: 0o600 });
  await publishRevision(site, JSON.stringify({ profiles: [profile] }));
  const stores = await storesOf(site);
  const secrets = new SecretStore(stores.keyed, readDigestKey(join(site, 'digest.key')), () => '');
  await secrets.set({ name: 'stored' }, new Secret('another password'), { by: 'ann', at: 1 });
  await stores.close();
  return fixture;
}
