// Resolves relative paths in settings before validation. The `path()` and `resolving()` fields mark path
// settings in their zod metadata.

import { z } from 'zod';
import { isMap } from './freeze.js';
import { coreOf } from './schema.js';

/** A field's function for making its value absolute. Called by {@link resolvePaths}. */
export type ResolveIn = (folder: string, value: string) => string;

/** Returns a copy of the settings with every path resolved against `folder`. */
export function resolvePaths(value: unknown, schema: z.core.$ZodType, folder: string): unknown {
  const core = coreOf(schema);
  if (core instanceof z.ZodObject && isMap(value)) {
    const entries = Object.entries(value).map(([key, inner]) => {
      const field = Object.hasOwn(core.shape, key) ? core.shape[key] : undefined;
      return [key, field === undefined ? inner : resolvePaths(inner, field, folder)];
    });
    return Object.fromEntries(entries);
  }
  if (core instanceof z.ZodArray && Array.isArray(value)) {
    return value.map((element) => resolvePaths(element, core.element, folder));
  }
  if (core instanceof z.ZodArray && typeof value === 'string')
    return resolvePaths(value, core.element, folder);
  const resolveIn = core instanceof z.ZodString ? core.meta()?.resolveIn : undefined;
  return typeof resolveIn === 'function' && typeof value === 'string' && value !== ''
    ? (resolveIn as ResolveIn)(folder, value)
    : value;
}
