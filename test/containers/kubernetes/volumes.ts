// Lays out directories as the kubelet does for a pod's volumes: owned by root and fsGroup.

import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import type { Secret } from './objects.ts';

/** Keeps the content of an existing volume. */
export function createVolume(directory: string, fsGroup: number): void {
  mkdirSync(directory, { recursive: true });
  chownSync(directory, 0, fsGroup);
  chmodSync(directory, 0o2775);
}

/** Replaces all the files at once, by switching the link `..data`. */
export function projectSecret(directory: string, { data = {} }: Secret, mode: number): void {
  const link = join(directory, '..data');
  const previous = existsSync(link) ? realpathSync(link) : undefined;
  const version = mkdtempSync(join(directory, '..version-'));
  chmodSync(version, 0o2755);
  for (const [key, value] of Object.entries(data))
    writeFileSync(join(version, key), value, { encoding: 'base64', mode });
  symlinkSync(basename(version), `${link}_tmp`);
  renameSync(`${link}_tmp`, link);
  for (const key of Object.keys(data))
    if (!existsSync(join(directory, key))) symlinkSync(join('..data', key), join(directory, key));
  if (previous === undefined) return;
  for (const key of readdirSync(previous)) if (!(key in data)) unlinkSync(join(directory, key));
  rmSync(previous, { recursive: true });
}
