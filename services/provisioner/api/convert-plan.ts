// Converts a page of a plan to its wire form, and derives the page's time from its call.

import type { Deadline } from '@grpc/grpc-js';
import {
  NodePlan,
  type PlanNodesResponse,
  PlanResult,
} from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { encodePageToken } from '../../../shared/grpc/pages.ts';
import { formatFingerprint } from '../model/fingerprint.ts';
import { type NodeSelection, ownerFiltersOf } from '../model/node-selection.ts';
import type { PlanPage } from '../updates/plan/planner.ts';
import { toWireFinding } from './convert-findings.ts';
import { toWireClone } from './convert-installation.ts';

/** Applies to a call without a deadline, too. */
const maxTimeoutMs = 600_000;

/** Returns the time that is left for a page. */
export function planTimeoutMs(call: { getDeadline(): Deadline }): number {
  return Math.min(Number(call.getDeadline()) - Date.now(), maxTimeoutMs);
}

/** @param listed the page's nodes that the caller receives */
export function toWirePlan(
  { nodes, isLast, staleness, ...page }: PlanPage,
  filter: NodeSelection,
  listed = nodes,
): PlanNodesResponse {
  return {
    ...page,
    whyStale: staleness?.why,
    nodes: listed.map(toWireNodePlan),
    appliedFilters: ownerFiltersOf(filter),
    nextPageToken: isLast ? '' : encodePageToken(nodes.at(-1)?.identity ?? ''),
  };
}

export function toWireNodePlan(plan: PlanPage['nodes'][number]): NodePlan {
  const { added = [], changed = [], removed = [], result, profile = '', ...rest } = plan;
  return NodePlan.create({
    ...rest,
    result: PlanResult[result],
    added: [...added],
    changed: [...changed],
    removed: [...removed],
    earlierPaths: rest.earlierPaths ?? [],
    unfrozen: rest.unfrozen ?? false,
    secrets: [...(rest.secrets ?? [])],
    failedOn: [...(rest.failedOn ?? [])],
    profile,
    modifiedPaths: [...(rest.modifiedPaths ?? [])],
    modifiedCount: rest.modifiedCount || undefined,
    clone: toWireClone(rest.clone),
    fingerprint: rest.fingerprint && formatFingerprint(rest.fingerprint),
    selected: rest.leftOutReason === undefined,
    leftOutReason: rest.leftOutReason ?? '',
    findings: rest.findings.map(toWireFinding),
  });
}
