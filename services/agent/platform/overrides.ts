// Tracks each mode, owner and group that Slipway has set, with the value to which it returns if a profile stops setting it.
//
// When a configuration first sets an attribute, the journal records the earlier value. When a profile later stops
// setting it, the activation resets it to that value. For example, a file has mode 0640, a profile sets 0600, and a
// later profile sets no mode: the file returns to 0640. If Slipway created the path with the attribute, it gets the
// default of a new path, which in a setgid directory includes that directory's group. None of this depends on
// keep_originals, and a rollback reverts a reset.
//
// An attribute keeps its current value in these cases:
//
// - Slipway has never set it, so a local chmod or chown stays.
// - It was set under a journal without `overrides`, or the agent's user may not assign that value.
// - The configuration comes from the helper. The next configuration from a profile then resets it.
// - The profile drops a file that stays in place, because the file still has the delivered content.
// - The profile drops a directory and has no path below it, and a reset could expose data: either Slipway created the
//   directory with the attribute, or a delivered file stays in it.
// - Someone has changed it on the node after the profile dropped its path.
//
// If a file had an ACL and has lost it, its earlier mode held the ACL's mask. The group then gets no more access than
// others.

import { lstatSync, type Stats } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { CommittedConfiguration } from '../../../shared/agent/state/node-state.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { haveAcls, withoutGroupAccess } from '../../../shared/files/metadata.ts';
import { type Attributes, withRegularFile } from '../../../shared/files/safe-fs.ts';
import {
  type AttributeName,
  attributeNames,
  type EarlierAttribute,
  resetRule,
} from '../../../shared/model/attribute-resets.ts';
import { defaultDirectoryMode, defaultFileMode } from '../../../shared/model/node-files.ts';
import { mayAssign } from './accounts.ts';
import type { Journal, Override, Transaction } from './journal.ts';
import { lstatIfExists } from './paths.ts';
import type { Targets } from './targets.ts';

type Assignment = Pick<Override, 'path' | 'attribute' | 'value'>;

const fields = { mode: 'mode', owner: 'uid', group: 'gid' } as const;
const setgid = 0o2000;

/** Returns the overrides of an installed configuration whose stored journal has no `overrides`, and so no earlier values. */
export function unknownOverrides(installed: CommittedConfiguration): Override[] {
  return assignmentsOf(installed).map((each) => ({ ...each, earlier: 'UNKNOWN' }));
}

/** Returns the overrides that the configuration ends, and those that apply afterwards. Call it before any file changes. */
export function planOverrides(
  configuration: CommittedConfiguration,
  journal: Journal,
  targets: Targets,
): { overrides: Override[]; resets: Override[] } {
  const overrides = new Map(currentOverrides(journal).map((each) => [keyOf(each), each]));
  const ended = configuration.resetAttributes ? endedBy(configuration, journal, targets) : [];
  for (const each of ended) overrides.delete(keyOf(each));
  if (configuration.resetAttributes)
    for (const [key, each] of overrides) overrides.set(key, { ...each, is_dropped: true });
  for (const each of assignmentsOf(configuration)) {
    const earlier = overrides.get(keyOf(each)) ?? readEarlier(each, targets);
    overrides.set(keyOf(each), { ...earlier, ...each, is_dropped: undefined });
  }
  return { overrides: [...overrides.values()], resets: ended.filter(canReset) };
}

/** Leaves out the paths that are gone, and the files that have their original back. */
export function remainingOverrides(overrides: readonly Override[], restored: readonly string[]): Override[] {
  return overrides.filter(({ path }) => !restored.includes(path) && statsOf(path) !== undefined);
}

/**
 * Adds the overrides that outlast a rollback: those of its new directories that are not empty, and of stuck files.
 *
 * @param stuck the files that could not be restored
 */
export function overridesAfterRollback(
  { overrides: current = [] }: Journal,
  { overrides: planned, directories }: Transaction,
  stuck: readonly { readonly path: string }[],
): Journal['overrides'] {
  // If a stored transaction has no `overrides`, its journal has none either.
  if (planned === undefined) return undefined;
  const left = new Set([...stuck.map(({ path }) => path), ...directories.map((path) => `${path}/`)]);
  const added = planned.filter(({ path }) => left.has(path) && statsOf(path) !== undefined);
  return [...new Map([...current, ...added].map((each) => [keyOf(each), each])).values()];
}

/**
 * Returns the values to which a path's attributes return. Its parent must already have its final attributes.
 *
 * @param path with a trailing slash for a directory
 */
export function resetValues(resets: readonly Override[], path: string): Attributes {
  const own = resets.filter((each) => each.path === path);
  return Object.fromEntries(own.map((each) => [fields[each.attribute], earlierValue(each)]));
}

/** Lists for plans the attributes that a reset would change. */
export function earlierAttributesOf(journal: Journal, targets: Targets): EarlierAttribute[] {
  const overrides = currentOverrides(journal);
  const overridden = new Set(overrides.map(({ path }) => path));
  return overrides.filter(canReset).flatMap((override) => {
    const { path, attribute } = override;
    const current = currentValue(override);
    if (current === undefined) return [];
    const isUncertain = isInherited(override) && overridden.has(`${dirname(path)}/`);
    const value = isUncertain ? undefined : earlierValue(override);
    if (value === current || !isAdjustable(path, targets)) return [];
    return { path, attribute, value, protectsData: protectsData(override, journal) };
  });
}

/** Leaves out the attributes of dropped paths that have been changed since, because these are the machine's own again. */
function currentOverrides({ overrides = [] }: Journal): Override[] {
  return overrides.filter((each) => !each.is_dropped || currentValue(each) === each.value);
}

function endedBy(configuration: CommittedConfiguration, journal: Journal, targets: Targets): Override[] {
  const isReset = resetRule(new Map(entriesOf(configuration).map((each) => [each.path, namesSetBy(each)])));
  return currentOverrides(journal)
    .filter((each) => isReset({ ...each, protectsData: protectsData(each, journal) }))
    .filter(({ path }) => isAdjustable(path, targets));
}

/** Returns true for a directory that was created with the attribute, or in which a dropped file would stay in place. */
function protectsData({ path, earlier }: Override, { replaced = [], originals = [] }: Journal): boolean {
  if (!path.endsWith('/')) return false;
  const staysInPlace = (file: string) => !originals.some((each) => each.path === file);
  return earlier === 'DEFAULT' || replaced.some((file) => file.startsWith(path) && staysInPlace(file));
}

/** Returns true if the attribute would now return to a default that comes from a setgid parent. */
function isInherited({ path, attribute, earlier }: Override): boolean {
  const isInheritable = attribute === 'group' || (attribute === 'mode' && path.endsWith('/'));
  return earlier === 'DEFAULT' && isInheritable && (lstatSync(dirname(path)).mode & setgid) !== 0;
}

function currentValue({ path, attribute }: Assignment): number | undefined {
  const stats = statsOf(path);
  if (stats === undefined) return undefined;
  return attribute === 'mode' ? stats.mode & 0o7777 : stats[fields[attribute]];
}

/** A dropped directory that the agent can no longer change must not fail every update. */
function isAdjustable(path: string, targets: Targets): boolean {
  if (!path.endsWith('/')) return true;
  const directory = resolve(path);
  const uid = statsOf(path)?.uid;
  if (uid !== undefined && !mayAssign('user', uid)) return false;
  return targets.policy.allows(directory) && targets.accepts({ path: directory, uid }, 'directory');
}

function canReset({ attribute, earlier }: Override): boolean {
  if (earlier === 'UNKNOWN') return false;
  if (earlier === 'DEFAULT' || attribute === 'mode') return true;
  return mayAssign(attribute === 'owner' ? 'user' : 'group', earlier);
}

/** Returns the value that the path would get from a configuration without this attribute. */
function readEarlier(
  { path, attribute }: Assignment,
  targets: Targets,
): Pick<Override, 'earlier' | 'had_acl'> {
  const stats = statsOf(path);
  if (stats === undefined) return { earlier: 'DEFAULT' };
  if (stats.isFile() && targets.isPlanted({ path }, stats))
    return { earlier: attribute === 'mode' ? withoutGroupAccess(defaultFileMode & stats.mode) : 'DEFAULT' };
  if (attribute !== 'mode') return { earlier: stats[fields[attribute]] };
  if (stats.isDirectory()) return { earlier: stats.mode & 0o7777 };
  // New content never gets a file's setuid, setgid and sticky bits.
  const earlier = stats.mode & 0o777;
  const dependsOnAcl = earlier !== withoutGroupAccess(earlier) && hasAcl(path);
  return dependsOnAcl ? { earlier, had_acl: true } : { earlier };
}

function earlierValue({ path, attribute, earlier, had_acl: hadAcl }: Override): number {
  if (typeof earlier !== 'number') return defaultValue(path, attribute);
  // The group's bits were the mask of an ACL. Without that ACL, they would give the group new access.
  return hadAcl && !hasAcl(path) ? withoutGroupAccess(earlier) : earlier;
}

/** Returns the value that a new file or directory would get at the path. */
function defaultValue(path: string, attribute: AttributeName): number {
  const parent = lstatSync(dirname(path));
  const inheritedBit = parent.mode & setgid;
  switch (attribute) {
    case 'mode':
      return path.endsWith('/') ? defaultDirectoryMode | inheritedBit : defaultFileMode;
    case 'owner':
      return process.geteuid?.() ?? 0;
    case 'group':
      return inheritedBit !== 0 && mayAssign('group', parent.gid) ? parent.gid : (process.getegid?.() ?? 0);
  }
}

function hasAcl(path: string): boolean {
  return ignoreErrors(() => withRegularFile(path, (descriptor) => haveAcls(descriptor)[0])) === true;
}

/** Returns undefined unless the path has an accessible entry of its kind. */
function statsOf(path: string): Stats | undefined {
  const stats = ignoreErrors(() => lstatIfExists(resolve(path)));
  const hasKind = path.endsWith('/') ? stats?.isDirectory() : stats?.isFile();
  return hasKind ? stats : undefined;
}

function entriesOf({ files, directories = [] }: CommittedConfiguration): (Attributes & { path: string })[] {
  return [...files, ...directories.map((each) => ({ ...each, path: `${each.path}/` }))];
}

function namesSetBy(entry: Attributes): AttributeName[] {
  return attributeNames.filter((attribute) => entry[fields[attribute]] !== undefined);
}

function assignmentsOf(configuration: CommittedConfiguration): Assignment[] {
  return entriesOf(configuration).flatMap((entry) =>
    attributeNames.flatMap((attribute) => {
      const value = entry[fields[attribute]];
      return value === undefined ? [] : { path: entry.path, attribute, value };
    }),
  );
}

function keyOf({ path, attribute }: Assignment): string {
  return `${attribute} ${path}`;
}
