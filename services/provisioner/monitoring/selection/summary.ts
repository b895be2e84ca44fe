// Counts diagnosed nodes, and merges the counts of a cluster's members.

import type { Finding, Health } from '../../model/finding.ts';
import type { NodeRecord, NodeState } from '../../model/node-record.ts';
import type { Diagnose } from '../diagnosis/diagnose.ts';
import { rules } from '../diagnosis/rules.ts';

/** The nodes that have the same values. */
export interface Cell {
  readonly state: NodeState;
  readonly reason: string;
  /** Empty if they have none. */
  readonly profile: string;
  readonly health: Health;
  count: number;
}

export interface FindingGroup {
  readonly title: string;
  count: number;
  /** The first ones in ascending order. */
  identities: string[];
  /** The finding of the first identity. */
  first: Finding;
}

export interface Summary {
  readonly cells: readonly Cell[];
  /** One for each code. */
  readonly groups: readonly FindingGroup[];
  /** One for each code, reason and origin, without secondary findings. */
  readonly causes: readonly FindingGroup[];
  /** The number of nodes for each of {@link expiryHorizonsMs}. */
  readonly expiring: readonly number[];
  /** The first expiry that is still to come, in Unix milliseconds. */
  readonly nextExpiryAt?: number | undefined;
}

const dayMs = 86_400_000;
export const expiryHorizonsMs = [0, dayMs, 7 * dayMs, 30 * dayMs] as const;
const namesPerGroup = 3;

/** @param now Unix milliseconds */
export function summarise(records: Iterable<NodeRecord>, diagnose: Diagnose, now: number): Summary {
  const cells = new Map<string, Cell>();
  const groups = new Map<string, FindingGroup>();
  const causes = new Map<string, FindingGroup>();
  const expiries: number[] = [];
  for (const record of records) {
    const { identity, state, reason, profile = '', credentialExpiresAt } = record;
    const { health, findings } = diagnose(record);
    const key = `${state} ${reason} ${health} ${profile}`;
    const cell = cells.getOrInsert(key, { state, reason, profile, health, count: 0 });
    cell.count += 1;
    for (const [index, first] of findings.entries()) {
      // Findings with the same code are adjacent, and their node counts once.
      if (first.code === findings[index - 1]?.code) continue;
      const group = { title: rules[first.code].title, count: 1, identities: [identity], first };
      addGroup(groups, first.code, group);
      if (!first.secondary) addGroup(causes, causeKey(first), group);
    }
    if (credentialExpiresAt !== undefined && reason !== 'NODE_RETIRED') expiries.push(credentialExpiresAt);
  }
  return {
    cells: [...cells.values()],
    groups: [...groups.values()],
    causes: [...causes.values()],
    expiring: expiryHorizonsMs.map((ms) => expiries.filter((at) => at <= now + ms).length),
    nextExpiryAt: earliest(expiries.filter((at) => at > now)),
  };
}

/** The result can have several cells with the same values. */
export function mergeSummaries(summaries: readonly Summary[]): Summary {
  const groups = new Map<string, FindingGroup>();
  const causes = new Map<string, FindingGroup>();
  for (const summary of summaries) {
    for (const group of summary.groups) addGroup(groups, group.first.code, group);
    for (const group of summary.causes) addGroup(causes, causeKey(group.first), group);
  }
  return {
    cells: summaries.flatMap(({ cells }) => cells),
    groups: [...groups.values()],
    causes: [...causes.values()],
    expiring: expiryHorizonsMs.map((_, index) =>
      summaries.reduce((sum, each) => sum + (each.expiring[index] ?? 0), 0),
    ),
    nextExpiryAt: earliest(summaries.flatMap(({ nextExpiryAt }) => nextExpiryAt ?? [])),
  };
}

function causeKey({ code, reason, origin = '' }: Finding): string {
  return `${code} ${reason} ${origin}`;
}

function addGroup(groups: Map<string, FindingGroup>, key: string, added: FindingGroup): void {
  const group = groups.get(key);
  if (group === undefined) {
    groups.set(key, { ...added });
    return;
  }
  group.count += added.count;
  const [name = ''] = added.identities;
  const last = group.identities[namesPerGroup - 1];
  if (last !== undefined && name > last) return;
  group.identities = [...group.identities, ...added.identities].sort().slice(0, namesPerGroup);
  if (group.identities[0] === name) group.first = added.first;
}

function earliest(times: readonly number[]): number | undefined {
  return times.length === 0 ? undefined : times.reduce((first, at) => Math.min(first, at));
}
