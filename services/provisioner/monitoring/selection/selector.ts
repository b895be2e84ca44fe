// Selects nodes for every list, count and plan: from the store if it is current and can evaluate the filters, and
// otherwise from the nodes' owners.

import { sleep } from '../../../../shared/async/clock.ts';
import { suggestion } from '../../../../shared/config/nearest.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { clip, quote } from '../../../../shared/text.ts';
import { columnName, columnProblem } from '../../content/profiles/data-table.ts';
import type { RecordOrder, SortCursor } from '../../model/node-order.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { type NodeSelection, ownerFiltersOf } from '../../model/node-selection.ts';
import { partitionOf } from '../../model/partition.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import { firstInOrder, type Page, RecordPager } from '../../state/store/local/record-order.ts';
import { StoreError } from '../../state/store/log-store.ts';
import type { LogPosition, RecordCount } from '../../state/store/node-record-store.ts';
import { type Coverage, coverageOf, peerTimeoutMs, retries, type SurveyPeers } from './coverage.ts';
import {
  needsDiagnosis,
  type OwnNodesOptions,
  type Query,
  type Survey,
  surveyOwnNodes,
} from './own-nodes.ts';
import { type Staleness, StoreReader } from './store-reader.ts';
import { mergeSummaries, type Summary } from './summary.ts';

export interface SelectorOptions extends OwnNodesOptions {
  readonly records: OwnNodesOptions['records'] & Pick<NodeRecords, 'list' | 'listSorted' | 'count'>;
  readonly surveyPeers?: SurveyPeers | undefined;
  /** Returns the position of the last committed event. */
  readonly logPosition: () => LogPosition;
}

/** The selection is invalid, or its result would be wrong or incomplete. */
export class SelectionError extends Error {
  override readonly name = 'SelectionError';
  readonly reason:
    | 'UNKNOWN_PROFILE'
    | 'UNKNOWN_COLUMN'
    | 'MEMBER_TOO_OLD'
    | 'PROFILES_DIFFER'
    | 'MEMBER_UNREACHABLE';

  constructor(reason: SelectionError['reason'], message: string) {
    super(message);
    this.reason = reason;
  }
}

/** Receives the reasons why a list or a count may be incomplete. */
export interface Completeness {
  /** Set if the result depends on assessments that are not complete. */
  unassessed?: number;
  staleness?: Staleness;
}

/** Three times the measured time, to allow for a busy member. */
const countMsPerNode = 0.02;
const byIdentity: RecordOrder = { key: 'identity', descending: false };

/** Methods reject with a SelectionError or the store's error. */
export class NodeSelector {
  readonly #options: SelectorOptions;
  readonly #pager = new RecordPager();
  readonly #store: StoreReader;

  constructor(options: SelectorOptions) {
    this.#options = options;
    this.#store = new StoreReader(options);
  }

  /** Returns up to `limit` nodes whose identity is greater than `after`, in ascending order. */
  async list(
    selection: NodeSelection,
    after: string,
    limit: number,
    completeness?: Completeness,
  ): Promise<NodeRecord[]> {
    const stored = await this.#fromStore(selection, completeness, (records) =>
      records.list(selection, after, limit),
    );
    const cursor = after === '' ? undefined : { value: after, identity: after };
    return (
      stored ??
      (await this.#listAtOwners(selection, { order: byIdentity, after: cursor, limit }, completeness))
    );
  }

  async listSorted(
    selection: NodeSelection,
    order: RecordOrder,
    after: SortCursor | undefined,
    limit: number,
    completeness?: Completeness,
  ): Promise<NodeRecord[]> {
    const stored = await this.#fromStore(selection, completeness, (records) =>
      records.listSorted(selection, order, after, limit),
    );
    return stored ?? (await this.#listAtOwners(selection, { order, after, limit }, completeness));
  }

  /** Several counts can have the same state and reason. */
  async count(selection: NodeSelection, completeness?: Completeness): Promise<readonly RecordCount[]> {
    const stored = await this.#fromStore(selection, completeness, (records) => records.count(selection));
    if (stored !== undefined) return stored;
    return (await this.#surveyAll({ selection }, completeness)).flatMap(
      ({ summary }) => summary?.cells ?? [],
    );
  }

  /** Counts the nodes whose owners answer, and explains which are missing. */
  async summarise(
    selection: NodeSelection,
  ): Promise<Summary & Completeness & { readonly unavailable: string[] }> {
    const { surveys, gaps } =
      ownerFiltersOf(selection).length === 0
        ? await this.#survey({ selection }, this.#summaryTimeoutMs())
        : { surveys: await this.#surveyAll({ selection }), gaps: [] };
    const summary = mergeSummaries(surveys.flatMap((survey) => survey.summary ?? []));
    return { ...summary, ...completenessOf(surveys), unavailable: gaps.map(({ message }) => message) };
  }

  /** Returns a position in the event log, once the records of all owners in the store reflect the events up to it. */
  async beginSnapshot(): Promise<LogPosition> {
    const position = this.#options.logPosition();
    const surveys = await this.#surveyAll({ selection: {}, flush: true });
    const [writeError] = surveys.flatMap((survey) => survey.writeError ?? []);
    if (writeError !== undefined) throw new StoreError(`recent changes are not written: ${writeError}`);
    return position;
  }

  /** Returns those of the other members' nodes that await an assessment, as far as their owners answer. Never rejects. */
  async staleElsewhere(listed: readonly NodeRecord[]): Promise<Set<Identity>> {
    const { records, surveyPeers } = this.#options;
    const conditions = listed
      .filter(({ identity }) => records.get(identity) === undefined)
      .flatMap(({ identity, assessment }) => (assessment ? [[identity, assessment.condition] as const] : []));
    if (surveyPeers === undefined || conditions.length === 0) return new Set();
    const surveys = await surveyPeers({ selection: {}, conditions }, peerTimeoutMs.partial);
    return new Set(surveys.flatMap((survey) => ('stale' in survey ? survey.stale : [])));
  }

  /** Answers another member's query. Never rejects. */
  surveyOwnNodes(query: Query): Promise<Survey> {
    return surveyOwnNodes(this.#options, this.#pager, query);
  }

  /** Returns undefined if the store cannot evaluate a filter, or lacks recent changes. */
  async #fromStore<T>(
    selection: NodeSelection,
    completeness: Completeness | undefined,
    read: (records: SelectorOptions['records']) => Promise<T>,
  ): Promise<T | undefined> {
    if (ownerFiltersOf(selection).length > 0) return undefined;
    const result = await this.#store.read(() => read(this.#options.records), completeness);
    if (completeness?.staleness && !affects(completeness.staleness, selection)) delete completeness.staleness;
    return result;
  }

  /** The other members have about as many nodes as this one. */
  #summaryTimeoutMs(): number {
    const countingMs = Math.floor(this.#options.records.size * countMsPerNode);
    return Math.min(peerTimeoutMs.complete, peerTimeoutMs.partial + countingMs);
  }

  async #listAtOwners(
    selection: NodeSelection,
    page: Page,
    completeness?: Completeness,
  ): Promise<NodeRecord[]> {
    const surveys = await this.#surveyAll({ selection, page }, completeness);
    return firstInOrder(
      surveys.flatMap(({ records }) => records),
      page,
    );
  }

  /** Returns surveys that cover each node exactly once. */
  async #surveyAll(given: Query, completeness: Completeness = {}): Promise<readonly Survey[]> {
    const { clock } = this.#options;
    const selection = await this.#resolve(given.selection);
    const query = { ...given, selection };
    const endsAt = clock.monotonic() + retries.withinMs;
    for (;;) {
      const found = await this.#survey(query, peerTimeoutMs.complete);
      const error = whyUnreliable(found, query);
      if (error === undefined) {
        this.#checkProfiles(selection, found.surveys);
        if (needsDiagnosis(selection) || found.surveys.some(({ isLoading }) => isLoading))
          Object.assign(completeness, completenessOf(found.surveys));
        return found.surveys;
      }
      if (error.reason === 'MEMBER_TOO_OLD' || clock.monotonic() >= endsAt) throw error;
      await sleep(clock, retries.intervalMs);
    }
  }

  async #survey(query: Query, timeoutMs: number): Promise<Coverage> {
    const [own, peers] = await Promise.all([
      this.surveyOwnNodes(query),
      this.#options.surveyPeers?.(query, timeoutMs),
    ]);
    return coverageOf(own, peers);
  }

  /** Checks the data columns, and splits lists of profiles. A profile's own name can contain a comma. */
  async #resolve(selection: NodeSelection): Promise<NodeSelection> {
    const { profiles } = this.#options;
    if (selection.data === undefined && selection.profiles === undefined) return selection;
    // A command often follows an edit within a second.
    await profiles?.awaitReload();
    for (const { column } of selection.data ?? []) {
      const problem = columnProblem(columnName(column), profiles?.current.data?.columns);
      if (problem !== undefined)
        throw new SelectionError(
          'UNKNOWN_COLUMN',
          `cannot filter by the column ${quote(column)}: ${problem}`,
        );
    }
    const known = this.#profileNames();
    const split = (name: string) =>
      name === '' || known.includes(name) ? name : name.split(',').filter(Boolean);
    return { ...selection, profiles: selection.profiles?.flatMap(split) };
  }

  /** A profile that was removed from the files is still known while a node has it. */
  #checkProfiles({ profiles = [] }: NodeSelection, surveys: readonly Survey[]): void {
    const names = this.#profileNames();
    const known = new Set(['', ...names, ...surveys.flatMap(({ usedProfiles }) => usedProfiles)]);
    const unknown = profiles.find((name) => !known.has(name));
    if (unknown === undefined) return;
    const listed =
      names.length === 0 ? '; the site has no profiles' : `; the site has ${clip(names.join(', '), 300)}`;
    throw new SelectionError(
      'UNKNOWN_PROFILE',
      `there is no profile ${quote(unknown)}${suggestion(unknown, names) || listed}`,
    );
  }

  #profileNames(): string[] {
    return this.#options.profiles?.current.profiles.map(({ settings }) => settings.name) ?? [];
  }
}

/** Returns false for a selection that names only nodes with current records. */
function affects({ currentPartitions }: Staleness, { identities }: NodeSelection): boolean {
  return identities?.some((identity) => !currentPartitions.has(partitionOf(identity))) ?? true;
}

function completenessOf(surveys: readonly Survey[]): Completeness {
  const unassessed = surveys.reduce((sum, survey) => sum + (survey.unassessed ?? 0), 0);
  return unassessed === 0 ? {} : { unassessed };
}

function whyAtOwners(selection: NodeSelection): string {
  const filters = ownerFiltersOf(selection);
  return filters.length > 0
    ? `cannot filter by ${filters.join(' and ')}`
    : 'cannot read the nodes while the store lacks recent changes';
}

function whyUnreliable({ surveys, gaps }: Coverage, { selection, flush }: Query): SelectionError | undefined {
  const subject = flush ? "cannot get the nodes' current records" : whyAtOwners(selection);
  const gap = gaps.find(({ isTooOld }) => isTooOld) ?? gaps[0];
  if (gap?.isTooOld) return new SelectionError('MEMBER_TOO_OLD', `${subject}: ${gap.message}`);
  if (gap !== undefined)
    return new SelectionError(
      'MEMBER_UNREACHABLE',
      `${subject}: ${gap.message}; run "slipway cluster" to check the members`,
    );
  if (
    selection.data === undefined ||
    new Set(surveys.map(({ revision }) => withoutSecrets(revision))).size === 1
  )
    return undefined;
  const advice = 'give all members the same profiles, templates and data';
  return new SelectionError(
    'PROFILES_DIFFER',
    `${subject}: the cluster's members have different profiles; ${advice}`,
  );
}
