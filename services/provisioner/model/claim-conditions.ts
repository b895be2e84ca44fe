// Reads the conditions on a JWT's claims, which join rules and profiles write in the same form.

import { isMap } from '../../../shared/json.ts';

/** Nested like the claims. Each list holds the alternatives for one claim. */
export interface ClaimConditions {
  readonly [name: string]: readonly string[] | ClaimConditions;
}

export interface ClaimCondition {
  /** A name can contain dots, as `https://sts.amazonaws.com/` does, so the path is a list. */
  readonly path: readonly string[];
  readonly values: readonly string[];
}

/** Returns one condition for each claim. */
export function flattenConditions(
  conditions: ClaimConditions,
  parents: readonly string[] = [],
): ClaimCondition[] {
  return Object.entries(conditions).flatMap(([name, inner]) => {
    const path = [...parents, name];
    return isList(inner) ? { path, values: inner } : flattenConditions(inner, path);
  });
}

function isList(value: ClaimConditions[string]): value is readonly string[] {
  return Array.isArray(value);
}

/** Returns undefined if the claims have nothing at the path. */
export function claimAt(claims: unknown, path: readonly string[]): unknown {
  return path.reduce(lookUp, claims);
}

/** Finds a key such as `os.name`, either as it is or in nested maps. */
export function lookUp(value: unknown, key: string): unknown {
  if (!isMap(value)) return undefined;
  if (Object.hasOwn(value, key)) return value[key];
  const [first = '', ...rest] = key.split('.');
  return Object.hasOwn(value, first) ? lookUp(value[first], rest.join('.')) : undefined;
}
