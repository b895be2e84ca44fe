// The schemas' defaults are the safe ones, so `init` needs another reason for each setting that it writes.

import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import type { Host } from '../hosts.ts';
import { siteNetwork } from '../network.ts';
import type { Runtime } from '../runtime/runtime.ts';
import { listSettingPaths } from '../settings.ts';
import { SettingsEditor } from '../settings-editor.ts';
import type { Program } from '../settings-file.ts';
import { programs } from './existing-settings.ts';
import { choosePreset } from './preset.ts';
import { buildSettings } from './site-settings.ts';
import { userData } from './templates.ts';

/** A setting that fits none of these reasons, and names no file of the site, belongs in the schema as a default. */
const reasons = {
  "the site's name or addresses": [
    'site',
    'listen',
    'listen_nodes',
    'monitor_host',
    'node_networks',
    'discovery',
    'node_discovery',
  ],
  'a source of content': ['publish', 'helper'],
  'a feature that allows more': ['features.files', 'features.ed25519'],
  'the route to the nodes': ['call_home', 'call_home_keep_open'],
  'speed or traffic': ['interval', 'heartbeat_interval'],
};

const hosts: readonly Host[] = [
  { kind: 'IP', name: '127.0.0.1' },
  { kind: 'IP', name: '192.0.2.1' },
  { kind: 'DNS', name: 'site.example.net' },
];
const runtimes = {
  manual: 'flat',
  systemd: 'flat',
  compose: 'compose',
  kubernetes: 'flat',
} as const satisfies Record<Runtime, string>;

/** Returns the names of the settings of every kind of site and runtime, except those that name a file. */
function writtenSettings(): Set<string> {
  const site = testFolder();
  const written = new Set<string>();
  const add = (program: Program, text: string) => {
    const paths = listSettingPaths(parse(text), program, { folder: site, env: {} });
    const namesFile = (name: string) =>
      paths.some(({ setting }) => setting.replace(/\W\d+\W?$/, '') === name);
    for (const name of new SettingsEditor(text).names()) if (!namesFile(name)) written.add(name);
  };
  for (const host of hosts) {
    const network = siteNetwork(host);
    add('agent', parse(userData(network, 'token')).write_files[1].content);
    for (const production of [false, true]) {
      const preset = choosePreset(site, {}, { host, production, name: 'east' });
      for (const runtime of Object.keys(runtimes) as Runtime[])
        for (const secretsDir of [undefined, 'secrets']) {
          const plan = { site, layout: runtimes[runtime], runtime, network, preset, isNew: true, secretsDir };
          for (const program of programs) add(program, buildSettings(program, undefined, plan).text);
        }
    }
  }
  return written;
}

test('init writes no setting only to make a site safer than the schema does', () => {
  expect([...writtenSettings()].toSorted()).toEqual(Object.values(reasons).flat().toSorted());
});
