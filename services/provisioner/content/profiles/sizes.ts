// Measures the parts of a profile set that grow with the fleet, against their limits.

import { maxRows } from './data-table.ts';
import { maxBytes } from './files.ts';
import type { ProfileSet } from './profile-set.ts';
import { isPerNode, maxNodeSecrets } from './secret-values.ts';
import { maxCellsInRows } from './template-loader.ts';

export interface ProfileSize {
  /** Follows a number, as in "rows in nodes.csv". */
  readonly name: string;
  readonly used: number;
  readonly limit: number;
}

export function sizesOf({ data, profiles, secrets }: ProfileSet): ProfileSize[] {
  const sizes: ProfileSize[] = [];
  if (data !== undefined) {
    sizes.push({ name: `rows in ${data.name}`, used: data.rows.size, limit: maxRows });
    sizes.push({ name: `bytes in ${data.name}`, used: data.bytes, limit: maxBytes.data });
  }
  if (data !== undefined && profiles.some(({ readsRows }) => readsRows)) {
    const used = data.rows.size * data.columns.length;
    sizes.push({ name: `cells in ${data.name} for templates that use rows`, used, limit: maxCellsInRows });
  }
  for (const [name, secret] of secrets) {
    if (!isPerNode(secret)) continue;
    sizes.push({
      name: `files of the secret ${name}`,
      used: secret.byIdentity.size,
      limit: maxNodeSecrets.files,
    });
  }
  return sizes;
}
