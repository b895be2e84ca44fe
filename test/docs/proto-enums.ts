// Reads the values of the provisioner's enums, with their comments, from the contract.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../../cli/files/project-root.ts';

export interface EnumValue {
  /** Without the enum's prefix. */
  readonly name: string;
  /** The linter of the contracts requires one. */
  readonly comment: string;
}

/**
 * Omits the value UNSPECIFIED.
 *
 * @param file a file in proto/slipway/provisioner/v1
 * @throws Error if the file has no such enum
 */
export function enumValues(file: string, name: string): EnumValue[] {
  const text = readFileSync(join(projectRoot(), 'proto/slipway/provisioner/v1', file), 'utf8');
  const body = new RegExp(`^enum ${name} \\{$(.*?)^\\}`, 'ms').exec(text)?.[1];
  if (body === undefined) throw new Error(`${file} has no enum ${name}`);
  const prefix = `${name.replaceAll(/\B[A-Z]/g, '_$&').toUpperCase()}_`;
  return [...body.matchAll(/((?:^ *\/\/.*\n)*) *(\w+) = \d+/gm)]
    .map(([, comment = '', value = '']) => ({
      name: value.slice(prefix.length),
      comment: comment.replaceAll(/\s*^ *\/\/ */gm, ' ').trim(),
    }))
    .filter((value) => value.name !== 'UNSPECIFIED');
}
