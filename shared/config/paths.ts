// Resolves relative paths in settings before validation. The `path()` and `resolving()` fields mark path
// settings in their zod metadata.

import { existsSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import * as z from 'zod';
import { expandHome } from '../files/home.ts';
import { isMap } from '../json.ts';
import { coreOf, fieldOf } from './schema.ts';

/** A field's function for making its value absolute. Called by {@link resolvePaths}. */
export type ResolveIn = (folder: string, value: string, warn: (warning: string) => void) => string;

export interface PathContext {
  /** The base for relative paths. */
  readonly folder: string;
  readonly env: NodeJS.ProcessEnv;
  readonly warn: (warning: string) => void;
  /** Receives each absolute path with its setting, and returns the path to use. `isSecret` marks a `secretPath()`. */
  readonly mapPath?: ((path: string, setting: string, isSecret: boolean) => string) | undefined;
}

/**
 * Returns a copy of the settings with every path made absolute.
 *
 * @param setting the dotted path of `value`, for warnings
 */
export function resolvePaths(
  value: unknown,
  schema: z.core.$ZodType,
  context: PathContext,
  setting = '',
): unknown {
  const core = coreOf(schema);
  if (isMap(value)) {
    const entries = Object.entries(value).map(([key, inner]) => {
      const field = fieldOf(core, key);
      const path = setting === '' ? key : `${setting}.${key}`;
      return [key, field === undefined ? inner : resolvePaths(inner, field, context, path)];
    });
    return Object.fromEntries(entries);
  }
  if (core instanceof z.ZodArray && Array.isArray(value)) {
    return value.map((element) => resolvePaths(element, core.element, context, setting));
  }
  if (core instanceof z.ZodArray && typeof value === 'string')
    return resolvePaths(value, core.element, context, setting);
  const { resolveIn, holdsSecrets } = (core instanceof z.ZodString ? core.meta() : undefined) ?? {};
  if (typeof resolveIn !== 'function' || typeof value !== 'string' || value === '') return value;
  const warn = (warning: string) => context.warn(`${setting}: ${warning}`);
  const resolved = (resolveIn as ResolveIn)(context.folder, expandTilde(value, context, warn), warn);
  if (context.mapPath === undefined || !isAbsolute(resolved)) return resolved;
  return context.mapPath(resolved, setting, holdsSecrets === true);
}

function expandTilde(value: string, { folder, env }: PathContext, warn: (warning: string) => void): string {
  if (!value.startsWith('~')) return value;
  const expanded = expandHome(value, env);
  const literal = resolve(folder, value);
  if (expanded === value) {
    warn(`"~user" is not expanded, so the path is ${literal}`);
    return value;
  }
  // Earlier versions created a folder named "~". Switching to the home directory would abandon its data.
  if (!existsSync(literal) || existsSync(expanded)) return expanded;
  warn(`using ${literal}, because it exists; move it to ${expanded}`);
  return literal;
}
