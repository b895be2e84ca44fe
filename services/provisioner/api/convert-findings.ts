// Converts findings and the summary of a fleet's health to their wire types.

import {
  HealthCounts,
  type Finding as WireFinding,
  type FindingGroup as WireGroup,
} from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import type { GetFleetHealthResponse } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { optionalTimestamp, toDuration } from '../../../shared/grpc/time.ts';
import type { Finding, Health } from '../model/finding.ts';
import { findingCodes, type Rule, rules } from '../monitoring/diagnosis/rules.ts';
import {
  type Cell,
  expiryHorizonsMs,
  type FindingGroup,
  type Summary,
} from '../monitoring/selection/summary.ts';

/** A member of a later release can send a code that is not in this table. */
const knownRules: ReadonlyMap<string, Rule> = new Map(Object.entries(rules));

export function toWireFinding(finding: Finding): WireFinding {
  return { ...finding, since: optionalTimestamp(finding.since) };
}

export function toFleetHealth(
  summary: Summary,
): Omit<GetFleetHealthResponse, 'unavailable' | 'appliedFilters'> {
  const { cells, groups, causes, expiring, nextExpiryAt } = summary;
  const nodes = HealthCounts.create();
  const byProfile = new Map<string, HealthCounts>();
  for (const cell of cells) {
    const counts = byProfile.getOrInsertComputed(cell.profile, () => HealthCounts.create());
    addCell(counts, cell);
    addCell(nodes, cell);
  }
  return {
    nodes,
    profiles: [...byProfile.keys()].sort().map((profile) => ({ profile, nodes: byProfile.get(profile) })),
    findings: toWireGroups(groups),
    causes: toWireGroups(causes),
    expiries: expiryHorizonsMs.map((ms, index) => ({ within: toDuration(ms), count: expiring[index] ?? 0 })),
    nextExpiryAt: optionalTimestamp(nextExpiryAt),
  };
}

function addCell(counts: HealthCounts, { health, count }: Cell): void {
  counts.total += count;
  counts[health.toLowerCase() as Lowercase<Health>] += count;
}

function toWireGroups(groups: readonly FindingGroup[]): WireGroup[] {
  const order: readonly string[] = findingCodes;
  return groups.map(toWireGroup).sort((a, b) => order.indexOf(a.code) - order.indexOf(b.code));
}

function toWireGroup({ title, count, identities, first }: FindingGroup): WireGroup {
  const { code, severity } = first;
  const explainFirst = `"slipway fleet --finding ${code}" lists the nodes. For the next step, run "slipway why ${identities[0]}"`;
  const advice = count === 1 ? first.advice : (knownRules.get(code)?.groupAdvice ?? explainFirst);
  return { code, severity, title, count, identities, first: toWireFinding(first), advice };
}
