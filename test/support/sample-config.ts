// A sample configuration schema with one setting of each kind, and helpers to load it from YAML.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as z from 'zod';
import { commonFields } from '../../shared/config/common.ts';
import {
  duration,
  enumOf,
  hostPort,
  listOf,
  oneOrList,
  path,
  secret,
  unsupportedSetting,
  wholeNumber,
} from '../../shared/config/fields.ts';
import { type ConfigSource, loadConfig } from '../../shared/config/load.ts';
import { ConfigError } from '../../shared/config-error.ts';

/** The smallest valid configuration. */
export const minimalConfig = 'tls: {mode: insecure}\ndiscovery: [d1.example.net:7412]\n';

export const sampleSchema = z.object({
  ...commonFields({ listen: '0.0.0.0:7420', monitorPort: 7421 }),
  discovery: oneOrList(hostPort()),
  interval: duration({ min: '1s' }).prefault('1m'),
  workers: wholeNumber(1, 1000).default(64),
  ratio: z.number().min(0).max(1).default(0.5),
  optional: z.boolean().default(false),
  helper_mode: enumOf(['exec', 'persistent']).default('exec'),
  targets: listOf(hostPort()).default([]),
  numbers: listOf(wholeNumber()).default([]),
  data_dir: path().default('/var/lib/slipway'),
  token: oneOrList(secret()).optional(),
  leader_election: unsupportedSetting(false, 'leader election'),
  events: z
    .object({ max_count: wholeNumber(1).default(1000), max_age: duration().prefault('7d') })
    .prefault({}),
});

/** Loads the sample schema from a source. `choria_insecure` is an ignored Choria key. */
export function loadSample(source: ConfigSource) {
  return loadConfig({
    schema: sampleSchema,
    service: 'provisioner',
    source,
    ignoredChoriaKeys: ['choria_insecure'],
  });
}

/** Returns each configuration problem as `path: message`, or an empty list if loading succeeds. */
export function problemsOf(load: () => unknown): string[] {
  try {
    load();
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.problems.map(({ path: where, message }) => `${where}: ${message}`);
  }
}

/** Creates configuration files in temporary folders. Call `remove` to delete them. */
export class ConfigFiles {
  readonly #folders: string[] = [];

  folder(): string {
    const made = mkdtempSync(join(tmpdir(), 'slipway-config-'));
    this.#folders.push(made);
    return made;
  }

  /** Writes a file and returns its path. */
  file(yaml: string): string {
    const file = join(this.folder(), 'provisioner.yaml');
    writeFileSync(file, yaml);
    return file;
  }

  remove(): void {
    for (const folder of this.#folders.splice(0)) rmSync(folder, { recursive: true, force: true });
  }
}
