// Divides the nodes of a plan's page among their owners, and merges the results.

import type { Identity } from '../../../../shared/model/identity.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import type { NodePlan } from './verdict.ts';

export interface PlanFlags {
  readonly allowRemoval?: boolean | undefined;
  readonly force?: boolean | undefined;
  /** Lists a current node as unchanged without an evaluation, if its inputs are those of its assessment. */
  readonly reuseAssessments?: boolean | undefined;
  /** Plans a change: nodes in every state, each with a `stage`. BRIEF does not diagnose the unaffected nodes. */
  readonly change?: 'BRIEF' | 'FULL' | undefined;
}

/** Members send each other requests and shares as JSON, so property names are a wire format. */
export interface ShareRequest extends PlanFlags {
  readonly identities: readonly Identity[];
  /** The ID of the revision to plan with, if it is not the one in use. */
  readonly candidate?: string | undefined;
  readonly isFirstPage: boolean;
  /** The time that the whole page may take. */
  readonly timeoutMs: number;
}

/** The plans of the first nodes of a list, all with one revision. */
export interface Share {
  readonly nodes: readonly NodePlan[];
  readonly revision: string;
}

/** The other members of a cluster. */
export interface PlanPeers {
  /** Returns undefined unless another live member owns the node. */
  ownerOf(identity: Identity): string | undefined;
  /** Returns undefined if the member cannot evaluate the request, fails or is slow. Never rejects. */
  plan(owner: string, request: ShareRequest, signal: AbortSignal): Promise<Share | undefined>;
}

export interface Division {
  readonly peers: PlanPeers | undefined;
  readonly request: Omit<ShareRequest, 'identities'>;
  /** The revision that this member uses. */
  readonly revision: string;
  readonly planHere: (records: readonly NodeRecord[]) => Promise<Share>;
  readonly signal: AbortSignal;
}

/** A page ends with the node that exceeds this. One node's paths have about 160 KiB at most. */
export const maxPageBytes = 1 << 20;

export function sizeOf(plan: NodePlan): number {
  return Buffer.byteLength(JSON.stringify(plan));
}

/** Plans at least the first of the records, if there are any. @throws the error of `planHere` */
export async function planByOwner(records: readonly NodeRecord[], division: Division): Promise<Share> {
  const groups = new Map<string | undefined, NodeRecord[]>();
  for (const record of records) {
    const owner = division.peers?.ownerOf(record.identity);
    groups.getOrInsert(owner, []).push(record);
  }
  const shares = await Promise.all([...groups].map(([owner, group]) => planGroup(owner, group, division)));
  const { revision } = shares[0] ?? division;
  const plans = shares.filter((share) => share.revision === revision).flatMap(({ nodes }) => nodes);
  return { nodes: leadingPlans(records, plans), revision };
}

/** If the owner gives no plan, this member's stands in. The owner still checks each update against it. */
async function planGroup(
  owner: string | undefined,
  records: readonly NodeRecord[],
  { peers, request, revision, planHere, signal }: Division,
): Promise<Share> {
  if (owner === undefined) return await planHere(records);
  const identities = records.map(({ identity }) => identity);
  const share = await peers?.plan(owner, { ...request, identities }, signal);
  if (!share?.nodes.length || withoutSecrets(share.revision) !== withoutSecrets(revision))
    return await planHere(records);
  return { nodes: share.nodes, revision };
}

/** Orders the plans like the records, up to the first record that has none. */
function leadingPlans(records: readonly NodeRecord[], plans: readonly NodePlan[]): NodePlan[] {
  const byIdentity = new Map(plans.map((plan) => [plan.identity, plan]));
  const leading: NodePlan[] = [];
  let bytes = 0;
  for (const { identity } of records) {
    const plan = byIdentity.get(identity);
    if (plan === undefined || bytes > maxPageBytes) break;
    // The next page gives this node a whole deadline.
    if (plan.reason === 'PLAN_TIMEOUT' && leading.length > 0) break;
    leading.push(plan);
    bytes += sizeOf(plan);
  }
  return leading;
}
