// Decides which nodes a change may update.

import type { Identity } from '../../../../shared/model/identity.js';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.js';
import { quote } from '../../../../shared/text.js';
import { columnName, columnProblem, type DataTable } from '../../content/profiles/data-table.js';
import { lastFailedUpdate, unansweredUpdate } from '../../model/failed-update.js';
import { isOpen, type NodeRecord } from '../../model/node-record.js';
import { needsDiagnosis } from '../../monitoring/selection/own-nodes.js';
import { rowMatcherOf } from '../../monitoring/selection/row-matcher.js';
import { type NodeSelector, SelectionError } from '../../monitoring/selection/selector.js';
import type { NodePlan } from '../plan/verdict.js';
import type { StoredScope } from './change.js';

export interface ScopeOptions extends StoredScope {
  /** If set, no other name is in scope. */
  readonly names?: ReadonlySet<string> | undefined;
  readonly skipped?: ReadonlySet<string>;
}

type ScopedNode = Pick<NodePlan, 'identity' | 'stage' | 'profile'>;

const pageSize = 1_000;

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

  /** Returns the names of the nodes that are in scope. Accepts up to 1,000 nodes. */
  async among(nodes: readonly ScopedNode[]): Promise<Set<string>> {
    const { profiles, ...others } = this.#options.filter;
    // A record has no profile until its first run has ended.
    const booting = nodes.filter(
      ({ stage, profile = '' }) => stage === 'BOOTING' && profiles?.includes(profile),
    );
    return new Set([
      ...(await this.#matching(nodes, this.#options.filter)),
      ...(await this.#matching(booting, others)),
    ]);
  }

  /** Returns the matching names if they must be stored: the publication changes what the filter matches, or it has lists of names. */
  async namesToStore(): Promise<string[] | undefined> {
    const { filter, skipped } = this.#options;
    if (!needsDiagnosis(filter) && filter.identities === undefined && !skipped?.size) return undefined;
    const names: string[] = [];
    for (let after = ''; ;) {
      const page = await this.#nodes.list({ ...filter, data: undefined }, after, pageSize);
      names.push(...page.map(({ identity }) => identity).filter((identity) => this.#matchesName(identity)));
      if (page.length < pageSize) return names;
      after = page.at(-1)?.identity ?? '';
    }
  }

  async #matching(nodes: readonly ScopedNode[], filter: StoredScope['filter']): Promise<string[]> {
    const { withdrawn } = this.#options;
    const identities = nodes
      .map(({ identity }) => identity)
      .filter((identity) => this.#matchesName(identity));
    const { data: _data, identities: _identities, labels = {}, ...others } = filter;
    const needsRecords =
      withdrawn !== undefined ||
      Object.keys(labels).length > 0 ||
      Object.values(others).some((value) => value !== undefined);
    if (identities.length === 0 || !needsRecords) return identities;
    const records = await this.#nodes.list({ ...others, labels, identities }, '', identities.length);
    const received = records.filter((record) => withdrawn === undefined || hasReceived(record, withdrawn));
    return received.map(({ identity }) => identity);
  }

  #matchesName(identity: Identity): boolean {
    const { filter, from, names, skipped } = this.#options;
    if (identity < from || skipped?.has(identity) || names?.has(identity) === false) return false;
    return filter.identities?.includes(identity) !== false && this.#matchesRow(identity);
  }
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
