// Finds the nodes that differ, or may differ, from a restored store.

import type { FindingGroup } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { FleetServiceService, NodeFilter } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import type { PendingMachine } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { isOfEnrolledNode } from '../../../shared/model/empty-store.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { extra } from '../../connection/extra.ts';
import { fetchPlan, planApiOf } from '../../connection/plan.ts';
import { fleetHealth } from '../../connection/records.ts';
import { listed } from '../../presentation/status/extras.ts';
import type { Terminal } from '../../terminal.ts';
import { type IdentityConnection, listPending } from './list.ts';

export interface SomeNodes {
  readonly count: number;
  /** The first ones, sorted. */
  readonly names: readonly string[];
}

export interface Differences {
  /** The enrolled nodes that the store lacks, and the machines that claim a name which it binds to another key. */
  readonly joined: readonly PendingMachine[];
  readonly newer: SomeNodes;
  /** The secrets that the named nodes of `newer` use. */
  readonly secrets: readonly string[];
  readonly notSeen: SomeNodes;
  /** False if a service or a member has not answered. */
  readonly isComplete: boolean;
}

/** A report names no more nodes for one difference. */
export const maxNamed = 20;

/** Only warns if a part is unavailable, because the operator must still be able to open the site. */
export async function findDifferences(
  connection: IdentityConnection,
  terminal: Terminal,
): Promise<Differences> {
  const { machines, unavailable } = await listPending(connection, terminal);
  const joined = machines.filter(
    ({ refusal, boundKey }) => boundKey || (refusal && isOfEnrolledNode(refusal)),
  );
  const fleet = { ...connection, client: FleetServiceService };
  const health = await fleetHealth(fleet, NodeFilter.create());
  const gaps = health instanceof CommandError ? [health.message] : health.unavailable;
  for (const why of gaps) terminal.err(`warning: cannot compare all nodes: ${printable(why)}\n`);
  const groups = listed(health)?.findings ?? [];
  const newer = await withFinding(connection, groups, 'CONTENT_UNKNOWN');
  return {
    joined,
    newer,
    secrets: await secretsOf(connection, newer.names),
    notSeen: await withFinding(connection, groups, 'NOT_SEEN_SINCE_RESTORE'),
    isComplete: unavailable.length + gaps.length === 0,
  };
}

/** A group has only its first few names. */
async function withFinding(
  connection: IdentityConnection,
  groups: readonly FindingGroup[],
  code: string,
): Promise<SomeNodes> {
  const { count = 0, identities = [] } = groups.find((each) => each.code === code) ?? {};
  if (count <= identities.length) return { count, names: identities };
  const request = { filter: NodeFilter.create({ findings: [code] }), pageSize: maxNamed, pageToken: '' };
  const page = listed(await extra(planApiOf(connection).listNodeRecords(request)));
  return { count, names: page?.records.map(({ identity }) => identity) ?? identities };
}

async function secretsOf(connection: IdentityConnection, identities: readonly string[]): Promise<string[]> {
  if (identities.length === 0) return [];
  const filter = NodeFilter.create({ identities: [...identities] });
  const plan = listed(await extra(fetchPlan(planApiOf(connection), filter)));
  return [...new Set(plan?.nodes.flatMap(({ secrets }) => secrets))].sort();
}
