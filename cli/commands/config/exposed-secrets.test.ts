import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { stringify } from 'yaml';
import { loadAgentConfig } from '../../../services/agent/config.ts';
import { loadProvisionerConfig } from '../../../services/provisioner/config.ts';
import { testFolder } from '../../../test/support/fakes/fake-terminal.ts';

/** Returns the settings that a warning names as exposed. */
function exposed(settings: object, mode: number, env: NodeJS.ProcessEnv = {}): string[] {
  const file = join(testFolder(), 'slipway.yaml');
  const isAgent = 'proxy' in settings;
  const base = isAgent
    ? { call_home: true }
    : { tls: { mode: 'insecure' }, helper: 'h', features: { jwt: false } };
  writeFileSync(file, stringify({ discovery: 'd:1', ...base, ...settings }));
  chmodSync(file, mode);
  const { warnings } = (isAgent ? loadAgentConfig : loadProvisionerConfig)({ file, env });
  expect(warnings.join()).not.toContain('s3cret');
  return warnings.flatMap((warning) => /^(.*?): .* is readable by every user/.exec(warning)?.[1] ?? []);
}

const webhook = (url: string, headers = {}) => ({
  webhooks: [{ name: 'cmdb', url, secret_file: 'secret', headers }],
});
const cluster = (url: string) => ({ cluster: { url } });

test.each([
  ['token', { token: 's3cret' }],
  ['token', { token: ['s3cret', 'old-s3cret'] }],
  ['broker_provisioning_password', { broker_provisioning_password: 's3cret' }],
  ['webhooks.url', webhook('https://chat.example.net/s3cret')],
  ['webhooks.headers.X-Api-Key', webhook('https://cmdb.example.net/', { 'X-Api-Key': 's3cret' })],
  ['cluster.url', cluster('postgres://slipway:s3cret@db/slipway')],
  ['cluster.url', cluster('postgres://db/slipway?password=s3cret')],
  ['proxy', { proxy: 'http://node:s3cret@proxy:3128' }],
])('warns about %s only if all users can read the file: %j', (setting, settings) => {
  expect(exposed(settings, 0o644)).toEqual([setting]);
  expect(exposed(settings, 0o640)).toEqual([]);
});

test.each([
  webhook('https://cmdb.example.net/'),
  webhook('https://cmdb.example.net/', { 'X-Team': 'infra', Authorization: { file: 'token' } }),
  cluster('postgres://slipway@db:5432/slipway'),
  { proxy: 'http://proxy:3128' },
])('does not warn about a plain address, or a secret in the environment: %j', (settings) => {
  expect(exposed(settings, 0o644, { SLIPWAY_TOKEN: 's3cret' })).toEqual([]);
});
