// Finds profiles that no node can reach, because earlier profiles match all of their nodes.

import { coversNamePattern } from '../../../../shared/model/name-pattern.ts';
import { flattenConditions } from '../../model/claim-conditions.ts';
import { columnName } from './data-table.ts';
import type { ProfileSet } from './profile-set.ts';
import type { Match } from './schema.ts';

interface Glob {
  readonly text: string;
  /** The literal text before the first wildcard, which rules out most pairs at once. */
  readonly prefix: string;
  readonly suffix: string;
}

/** The alternatives of each condition, by a key such as `data.role`. */
type Conditions = ReadonlyMap<string, readonly Glob[]>;

/** Bounds the time for very large files, whose later profiles then count as reachable. A full comparison is 50 steps. */
const maxSteps = 10_000_000;

/**
 * Returns, for each profile, the names of the earlier ones that take all of its nodes. An earlier profile with `defer` does not
 * count against a profile without it, because that is how an operator freezes a node.
 */
export function shadowingProfiles({ profiles, data }: ProfileSet): string[][] {
  const all = profiles.map(({ settings }) => ({
    name: settings.name,
    conditions: conditionsOf(settings.match),
    defers: settings.defer !== undefined,
  }));
  let steps = 0;
  const covers = (globs: readonly Glob[], inner: string) =>
    steps < maxSteps &&
    globs.some(({ text, prefix, suffix }) => {
      const isCandidate = inner.startsWith(prefix) && inner.endsWith(suffix);
      steps += isCandidate ? 50 : 1;
      return isCandidate && coversNamePattern(text, inner);
    });
  const identities = all.some(({ conditions }) => conditions.has('row'))
    ? [...(data?.rows.keys() ?? [])]
    : [];
  const rowResults = new Map<readonly Glob[], boolean>();
  const coversRows = (globs: readonly Glob[]) => {
    const isPattern = globs.some(({ text, prefix }) => text !== prefix);
    return rowResults.getOrInsertComputed(
      globs,
      () => isPattern && identities.length > 0 && identities.every((each) => covers(globs, each)),
    );
  };
  const takes = (earlier: Conditions, later: Conditions) => {
    for (const [key, globs] of earlier) {
      const inner = later.get(key) ?? (key.startsWith('data.') ? later.get('row') : undefined);
      if (inner?.every(({ text }) => covers(globs, text))) continue;
      if (key !== 'identity' || !later.has('row') || !coversRows(globs)) return false;
    }
    return true;
  };
  return all.map(({ conditions, defers }, index) => {
    const names = new Set<string>();
    // Different profiles can take the alternatives of a list.
    const [key, globs] = [...conditions].reduce((one, other) =>
      other[1].length > one[1].length ? other : one,
    );
    for (const glob of globs) {
      const alternative = new Map(conditions).set(key, [glob]);
      const earlier = all.find(
        (each, at) => at < index && (defers || !each.defers) && takes(each.conditions, alternative),
      );
      if (earlier === undefined) return [];
      names.add(earlier.name);
    }
    return [...names];
  });
}

function conditionsOf({ identity = ['*'], join, claims = {}, ...groups }: Match): Conditions {
  const conditions = new Map<string, Glob[]>();
  for (const [group, values] of Object.entries(groups))
    for (const [key, globs = []] of Object.entries(values ?? {}))
      conditions.set(`${group}.${group === 'data' ? columnName(key) : key}`, globs.map(toGlob));
  if (join !== undefined) conditions.set('join', join.map(toGlob));
  for (const { path, values } of flattenConditions(claims))
    conditions.set(`claims.${path.join('.')}`, values.map(toGlob));
  conditions.set('identity', identity.map(toGlob));
  // A node with a row has some text in every column.
  return groups.data ? conditions.set('row', [toGlob('*')]) : conditions;
}

function toGlob(glob: string): Glob {
  const text = glob.toLowerCase();
  const literals = text.split(/[*?]|\[[^\]]*\]/);
  return { text, prefix: literals[0] ?? '', suffix: literals.at(-1) ?? '' };
}
