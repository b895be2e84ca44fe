// Decides which nodes a change may update. The review and the selection of the rollout's nodes both use it.
//
// The review applies the filter. The change then stores the names that the review has shown, because its publication can
// alter what the filter matches. Afterwards, the filter admits only machines that have arrived since. For example, the
// review of `--profile web` shows web-1. web-2 then boots with the old revision, and a new fact outdates web-3. The change
// updates web-1 and web-2, and reports web-3 as unreviewed.

import type { Identity } from '../../../../shared/model/identity.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { quote } from '../../../../shared/text.ts';
import { columnName, columnProblem, type DataTable } from '../../content/profiles/data-table.ts';
import { lastFailedUpdate, unansweredUpdate } from '../../model/failed-update.ts';
import { isPlanned, parseFingerprint } from '../../model/fingerprint.ts';
import { isOpen, type NodeRecord } from '../../model/node-record.ts';
import { needsDiagnosis } from '../../monitoring/selection/own-nodes.ts';
import { rowMatcherOf } from '../../monitoring/selection/row-matcher.ts';
import { type NodeSelector, SelectionError } from '../../monitoring/selection/selector.ts';
import type { NodePlan } from '../plan/verdict.ts';
import type { StoredScope } from './change.ts';

export interface ScopeOptions extends Omit<StoredScope, 'namePages' | 'skippedPages' | 'arrivals'> {
  readonly skipped?: ReadonlySet<string> | undefined;
  readonly reviewed?: Reviewed | undefined;
}

export interface Reviewed {
  readonly names: ReadonlySet<string>;
  /** When the review began, in Unix milliseconds. If it is undefined, no other node is in scope. */
  readonly at: number | undefined;
}

/** UNREVIEWED: the node matches the filter, but the review did not show it. */
export type Placement = 'IN_SCOPE' | 'UNREVIEWED';

type ScopedNode = Pick<NodePlan, 'identity' | 'stage' | 'profile' | 'fingerprint'>;

/** Methods reject with a SelectionError or the store's error. */
export class Scope {
  readonly #options: ScopeOptions;
  readonly #nodes: Pick<NodeSelector, 'list'>;
  readonly #matchesRow: (identity: Identity) => boolean;

  /** @param data that of the change's revision, which may not be current yet @throws SelectionError */
  constructor(options: ScopeOptions, nodes: Pick<NodeSelector, 'list'>, data: DataTable | undefined) {
    const conditions = options.filter.data ?? [];
    for (const { column } of conditions) {
      const problem = columnProblem(columnName(column), data?.columns);
      if (problem !== undefined)
        throw new SelectionError(
          'UNKNOWN_COLUMN',
          `cannot filter by the column ${quote(column)}: ${problem}`,
        );
    }
    this.#options = options;
    this.#nodes = nodes;
    this.#matchesRow = rowMatcherOf(conditions, data);
  }

  /** Returns the placement of each node that is not outside the scope. Accepts up to 1,000 nodes. */
  async among(nodes: readonly ScopedNode[]): Promise<Map<string, Placement>> {
    const { filter, reviewed } = this.#options;
    const placements = new Map<string, Placement>();
    const others: ScopedNode[] = [];
    for (const node of nodes.filter(({ identity }) => this.#mayMatch(identity))) {
      if (reviewed?.names.has(node.identity)) placements.set(node.identity, 'IN_SCOPE');
      else if (reviewed === undefined || reviewed.at !== undefined) others.push(node);
    }
    // A record has no profile until its first run has ended.
    const booting = others.filter(
      ({ stage, profile = '' }) => stage === 'BOOTING' && filter.profiles?.includes(profile),
    );
    const matching = [
      ...(await this.#matching(others, filter)),
      ...(await this.#matching(booting, { ...filter, profiles: undefined })),
    ];
    for (const [node, record] of matching) {
      const placement = this.#place(node, record);
      if (placement !== undefined) placements.set(node.identity, placement);
    }
    return placements;
  }

  #place(node: ScopedNode, record: NodeRecord | undefined): Placement | undefined {
    const { filter, withdrawn, reviewed } = this.#options;
    if (withdrawn !== undefined) {
      if (record === undefined) return undefined;
      if (!hasReceived(record, withdrawn) && !hasMissed(record, node, withdrawn)) return undefined;
    }
    if (reviewed?.at === undefined || withdrawn !== undefined) return 'IN_SCOPE';
    const hasArrived = node.stage === 'BOOTING' || (record?.confirmed?.at ?? 0) >= reviewed.at;
    if (hasArrived) return 'IN_SCOPE';
    // Such a filter also matches the nodes that the publication itself has outdated.
    return needsDiagnosis(filter) ? undefined : 'UNREVIEWED';
  }

  /** Returns the nodes that match the filter. They have their records if the scope needs those. */
  async #matching(
    nodes: readonly ScopedNode[],
    { data: _data, identities: _identities, labels = {}, ...others }: StoredScope['filter'],
  ): Promise<[ScopedNode, NodeRecord | undefined][]> {
    const { withdrawn, reviewed } = this.#options;
    const hasConditions =
      Object.keys(labels).length > 0 || Object.values(others).some((value) => value !== undefined);
    const needsRecords = hasConditions || withdrawn !== undefined || reviewed !== undefined;
    if (nodes.length === 0 || !needsRecords) return nodes.map((node) => [node, undefined]);
    const identities = nodes.map(({ identity }) => identity);
    const found = await this.#nodes.list({ ...others, labels, identities }, '', identities.length);
    const records = new Map(found.map((record) => [record.identity, record]));
    return nodes
      .filter(({ identity }) => records.has(identity))
      .map((node) => [node, records.get(node.identity)]);
  }

  #mayMatch(identity: Identity): boolean {
    const { filter, from, skipped } = this.#options;
    if (identity < from || skipped?.has(identity)) return false;
    return filter.identities?.includes(identity) !== false && this.#matchesRow(identity);
  }
}

/** Returns true if the node returned while a withdrawn revision was current, and so missed the content that it is now to get. */
function hasMissed(
  { missedUpdate }: NodeRecord,
  { fingerprint }: ScopedNode,
  withdrawn: NonNullable<StoredScope['withdrawn']>,
): boolean {
  const planned = parseFingerprint(missedUpdate?.fingerprint);
  if (planned === undefined || fingerprint === undefined) return false;
  return withoutSecrets(missedUpdate?.revisionInUse ?? '') in withdrawn && isPlanned(planned, fingerprint);
}

/** Returns true if the node has, or may have, the content of a withdrawn revision. */
function hasReceived(record: NodeRecord, withdrawn: NonNullable<StoredScope['withdrawn']>): boolean {
  const { state, revision = '', update, confirmed, run } = record;
  if (state === 'RUNNING') return true;
  const failure = lastFailedUpdate(record);
  const uncertain = [
    isOpen(update) ? update : undefined,
    unansweredUpdate(record),
    failure?.reason === 'ROLLBACK_FAILED' ? failure : undefined,
  ];
  // An update without a revision takes whichever is current.
  if (uncertain.some((each) => each && (each.revision === '' || withoutSecrets(each.revision) in withdrawn)))
    return true;
  const receivedAt = Math.max(confirmed?.at ?? 0, run?.startedAt ?? 0, update?.since ?? 0);
  return receivedAt >= (withdrawn[withoutSecrets(revision)] ?? Number.POSITIVE_INFINITY);
}
