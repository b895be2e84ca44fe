// Warns about secrets in a configuration file that every local user can read.

import { statSync } from 'node:fs';
import * as z from 'zod';
import { isMap } from '../json.ts';
import type { ConfigFile } from './config-file.ts';
import { coreOf } from './schema.ts';

/** @param ignoredKeys settings that the schema lacks and that are accepted all the same */
export function exposedSecretWarnings(
  { source, settings }: ConfigFile,
  schema: z.ZodObject,
  ignoredKeys: readonly string[],
): string[] {
  const passwords = ignoredKeys.filter((key) => key.endsWith('password') && settings[key]);
  const names = new Set([...secretsIn(settings, schema), ...passwords]);
  const stats = names.size === 0 ? undefined : statSync(source, { throwIfNoEntry: false });
  if (!stats?.isFile() || (stats.mode & 0o004) === 0) return [];
  return [
    `${[...names].join(', ')}: ${source} is readable by every user of this machine and contains a secret; ` +
      `restrict it with: chmod o-rwx ${source}`,
  ];
}

/** Returns the dotted names of the settings that have a secret as their value. */
export function secretsIn(value: unknown, field: z.core.$ZodType, path = ''): string[] {
  const schema = coreOf(field);
  if (schema instanceof z.ZodArray)
    return [value].flat().flatMap((item) => secretsIn(item, schema.element, path));
  if (schema instanceof z.ZodObject && isMap(value)) {
    return Object.entries(schema.shape).flatMap(([key, each]) =>
      secretsIn(value[key], each, path ? `${path}.${key}` : key),
    );
  }
  const secretKeys = schema instanceof z.ZodRecord ? schema.meta()?.secretKeys : undefined;
  if (secretKeys instanceof RegExp && isMap(value)) {
    const isInline = (entry: unknown) => !isMap(entry) || !('file' in entry);
    return Object.keys(value).flatMap((key) =>
      secretKeys.test(key) && isInline(value[key]) ? `${path}.${key}` : [],
    );
  }
  const isSecret = schema instanceof z.ZodString && schema.meta()?.format === 'secret';
  return isSecret && typeof value === 'string' && !isPlainAddress(value.trim()) ? [path] : [];
}

/** An HTTP URL may have a token in its path or query. A database URL is secret only if it has a password. */
function isPlainAddress(value: string): boolean {
  if (/^https?:\/\//i.test(value)) return /^https?:\/\/[^/?@]*\/?$/i.test(value);
  return /^postgres(?:ql)?:\/\//i.test(value) && !/\/\/[^@]*:[^@]*@|password=/i.test(value);
}
