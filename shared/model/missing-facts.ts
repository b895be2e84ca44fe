// Distinguishes the facts that an agent failed to collect from those that its machine does not have.
//
// The agent lists them in the fact `missing_facts`, so the list is stored and replayed with the facts. Facts without that
// list can also be partial, because 0.7.0 sent and stored none. Slipway's agent always adds `labels`, and each step of its
// collector always yields one fact, so the absence of that fact shows that the step did not finish. For example, facts with
// `labels` and without `disks` are partial, because a machine without disks has an empty list.

import { isMap, tryParseJson } from '../json.ts';

export const missingFactsKey = 'missing_facts';

/** Stands for every fact. An unusable file in `facts_dir` could have set or replaced any of them. */
export const allFacts = '*';

/** The facts that may be missing if the key's fact is absent. */
const factsByMarker: Readonly<Record<string, readonly string[]>> = {
  'kernel.name': [
    'hostname',
    'machine_id',
    'kernel.name',
    'kernel.release',
    'kernel.version',
    'os.architecture',
    'cpu.count',
    'cpu.model',
    'memory.total_bytes',
  ],
  fqdn: ['fqdn'],
  'network.interfaces': ['os.name', 'os.release', 'os.codename', 'network.interfaces'],
  dmi: ['dmi.vendor', 'dmi.product', 'dmi.serial_number', 'dmi.uuid'],
  'virtualization.virtual': ['virtualization.virtual'],
  disks: ['disks'],
  'cpu.cores': ['cpu.vendor', 'cpu.cores', 'cpu.sockets', 'virtualization.type'],
};

const listableFacts = [allFacts, ...Object.values(factsByMarker).flat()];

/** Returns the paths of the facts that the collector's output lacks, unless `merged` has them from another source. */
export function uncollectedFacts(collected: unknown, merged: unknown = collected): string[] {
  return Object.entries(factsByMarker)
    .flatMap(([marker, paths]) => (isAbsent(collected, marker) ? paths : []))
    .filter((path) => isAbsent(merged, path));
}

/** Returns the paths of a node's missing facts, such as `dmi.vendor`, or {@link allFacts}. */
export function missingFactsOf(facts: unknown): string[] {
  if (!isMap(facts)) return [];
  const listed = facts[missingFactsKey];
  if (Array.isArray(listed)) return listableFacts.filter((path) => listed.includes(path));
  return isMap(facts.labels) ? uncollectedFacts(facts) : [];
}

/** Like {@link missingFactsOf}, for JSON text. */
export function missingFactsIn(factsJson: string): string[] {
  return missingFactsOf(tryParseJson(factsJson));
}

/** Returns true if the fact at `path` is a missing one, or a part of one. */
export function isMissingFact(missing: readonly string[], path: string): boolean {
  return missing.some((each) => each === allFacts || `${path}.`.startsWith(`${each}.`));
}

/** Returns a clause such as `the agent could not collect facts.disks`. */
export function describeMissingFacts(paths: readonly string[]): string {
  if (paths.includes(allFacts)) return 'the agent could not read all the files in its facts_dir';
  return `the agent could not collect ${paths.map((path) => `facts.${path}`).join(', ')}`;
}

/** Returns the facts, with the earlier value of each missing one that the earlier collection had. */
export function withEarlierFacts(factsJson: string, earlierJson: string): string {
  const missedEarlier = missingFactsIn(earlierJson);
  const lost = missingFactsIn(factsJson).filter((path) => !isMissingFact(missedEarlier, path));
  if (lost.length === 0) return factsJson;
  if (lost.includes(allFacts)) return earlierJson;
  const facts = parseExactly(factsJson);
  const earlier = parseExactly(earlierJson);
  const remaining = missingFactsOf(facts).filter((path) => !lost.includes(path));
  for (const path of lost) defineFact(facts, path, { value: factAt(earlier, path) });
  return JSON.stringify({ ...facts, [missingFactsKey]: remaining.length > 0 ? remaining : undefined });
}

/** Defines one of the collector's facts, whose paths have at most two parts. Does nothing if its parent is not a map. */
export function defineFact(facts: Record<string, unknown>, path: string, property: PropertyDescriptor): void {
  const [first = '', second] = path.split('.');
  if (second !== undefined) facts[first] ??= {};
  const parent = second === undefined ? facts : facts[first];
  if (isMap(parent))
    Reflect.defineProperty(parent, second ?? first, { ...property, enumerable: true, configurable: true });
}

/** A custom fact such as `kernel: Linux` takes the place of the collector's whole map, whose facts are then not absent. */
function isAbsent(facts: unknown, path: string): boolean {
  const parent = factAt(facts, path.replace(/\..*/, ''));
  return parent === undefined || (isMap(parent) && factAt(facts, path) === undefined);
}

function factAt(facts: unknown, path: string): unknown {
  return path.split('.').reduce((value, key) => (isMap(value) ? value[key] : undefined), facts);
}

/** Keeps the text of each number, because a serial number can exceed 2^53. */
function parseExactly(factsJson: string): Record<string, unknown> {
  return JSON.parse(factsJson || '{}', (_key, value: unknown, context?: { source: string }) =>
    typeof value === 'number' && context ? JSON.rawJSON(context.source) : value,
  );
}
