// Makes a loaded configuration immutable, both in its type and at run time.

import { isMap } from '../json.ts';

import type { Secret } from '../trust/secret.ts';

// biome-ignore lint/complexity/noBannedTypes: every function type must pass through unchanged
type Leaf = string | number | boolean | bigint | symbol | null | undefined | Function | Secret | RegExp;

/** T with every property, at any depth, readonly. */
export type DeepReadonly<T> = T extends Leaf ? T : { readonly [Key in keyof T]: DeepReadonly<T[Key]> };

/** Recursively freezes plain objects and arrays in place. Class instances are left unchanged. */
export function deepFreeze<T>(value: T): DeepReadonly<T> {
  if (Array.isArray(value) || isMap(value)) {
    Object.freeze(value);
    for (const inner of Object.values(value)) deepFreeze(inner);
  }
  return value as DeepReadonly<T>;
}
