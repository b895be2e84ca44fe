// Lists and counts the nodes that this process owns. It has their records in memory, so no filter needs the store.

import { setImmediate } from 'node:timers/promises';
import { type Clock, waitAtMost } from '../../../../shared/async/clock.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { matchesGlob } from '../../../../shared/model/name-pattern.ts';
import type { DataTable } from '../../content/profiles/data-table.ts';
import { maxReloadWaitMs, type ProfileSource } from '../../content/profiles/profile-source.ts';
import type { Assessment, NodeRecord } from '../../model/node-record.ts';
import type { NodeSelection } from '../../model/node-selection.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import { matcherOf } from '../../state/store/local/record-filter.ts';
import type { Page, RecordPager } from '../../state/store/local/record-order.ts';
import type { Diagnose } from '../diagnosis/diagnose.ts';
import type { SiteWatch } from '../diagnosis/site-watch.ts';
import type { HealthCache } from './health-cache.ts';
import { rowMatcherOf } from './row-matcher.ts';
import { mergeSummaries, type Summary, summarise } from './summary.ts';

type StoredCondition = readonly [Identity, Assessment['condition']];

/** Members send each other queries and surveys as JSON, so property names are a wire format. */
export interface Query {
  readonly selection: NodeSelection;
  /** Without it, the survey counts the nodes. */
  readonly page?: Page | undefined;
  /** Makes the owner write its records to the store, instead of listing or counting them. */
  readonly flush?: true | undefined;
  /** Makes the owner check these conditions from the store, instead of listing or counting its nodes. */
  readonly conditions?: readonly StoredCondition[] | undefined;
}

export interface Survey {
  /** The partitions that the survey covers. */
  readonly partitions: readonly number[];
  /** The revision of the profiles whose data file it used. */
  readonly revision: string;
  /** The selection's profiles that a node has, whether or not it matches the other filters. */
  readonly usedProfiles: readonly string[];
  readonly records: readonly NodeRecord[];
  readonly summary?: Summary | undefined;
  /** The owner's nodes that await an assessment, whether or not they match. */
  readonly unassessed?: number;
  /** True if an input of the selection, such as the data file, is still being loaded. All nodes are then unassessed. */
  readonly isLoading?: boolean;
  /** The nodes among `conditions` that are being checked, or whose new condition is not in the store yet. */
  readonly stale?: readonly Identity[];
  /** Why a flush failed. */
  readonly writeError?: string | undefined;
  /** In answer to `conditions`: the state of the member's writes to the store. */
  readonly writes?: 'CURRENT' | 'FAILING' | 'DELAYED' | undefined;
}

export interface OwnNodesOptions {
  readonly records: Pick<
    NodeRecords,
    'get' | 'all' | 'size' | 'partitions' | 'flush' | 'writeError' | 'storeError' | 'isWriteDelayed'
  >;
  readonly site: Pick<SiteWatch, 'current' | 'cached' | 'isComplete'>;
  readonly profiles?: Pick<ProfileSource, 'current' | 'awaitReload'> | undefined;
  readonly health: Pick<HealthCache, 'current'>;
  readonly assessor?: () => { readonly unassessed: number; settle(): Promise<void> };
  readonly clock: Clock;
}

const sliceSize = 5_000;
const maxFlushWaitMs = 5_000;
/** The wait for assessments. The scope of a change filters by findings only once, and cannot act on `unassessed`. */
const maxSettleMs = 2_000;

/** Never rejects. */
export async function surveyOwnNodes(
  options: OwnNodesOptions,
  pager: RecordPager,
  { selection, page, flush, conditions }: Query,
): Promise<Survey> {
  const { records, site, health, profiles, clock } = options;
  if (flush) return await flushOwnNodes(options);
  if (conditions) return await checkConditions(options, conditions);
  if (page === undefined && selectsAll(selection)) {
    const { summary } = await health.current();
    return { ...emptySurvey(options, selection), summary };
  }
  const isEditLoaded = await awaitRecentEdit(options, { selection, page });
  // A refresh of the site's state can itself list nodes by name, and must not wait for itself.
  const diagnose = page === undefined || needsDiagnosis(selection) ? await site.current() : site.cached();
  const matches = selectorOf(selection, diagnose, profiles?.current.data);
  const isLoading = !isEditLoaded || (needsDiagnosis(selection) && !site.isComplete);
  const survey = {
    ...emptySurvey(options, selection),
    ...(isLoading && { isLoading, unassessed: records.size }),
  };
  if (page !== undefined)
    return { ...survey, records: pager.page(records, [selection, survey.partitions], page, matches) };
  return { ...survey, summary: await summariseInSlices([...records.all()], matches, diagnose, clock.now()) };
}

export function needsDiagnosis({ findings, health }: NodeSelection): boolean {
  return findings !== undefined || health !== undefined;
}

function selectsAll({ labels = {}, ...others }: NodeSelection): boolean {
  return Object.keys(labels).length === 0 && Object.values(others).every((value) => value === undefined);
}

function emptySurvey({ records, profiles, assessor }: OwnNodesOptions, selection: NodeSelection): Survey {
  return {
    partitions: records.partitions,
    revision: profiles?.current.revision ?? '',
    usedProfiles: (selection.profiles ?? []).filter((name) => hasProfile(records.all(), name)),
    records: [],
    unassessed: assessor?.().unassessed ?? 0,
  };
}

/** A command often follows an edit within a second. Returns false if the edit is still being loaded. */
async function awaitRecentEdit(
  { profiles, assessor, clock }: OwnNodesOptions,
  { selection, page }: Query,
): Promise<boolean> {
  if (!needsDiagnosis(selection) && selection.data === undefined) return true;
  const timeoutAt = clock.monotonic() + maxReloadWaitMs;
  await profiles?.awaitReload();
  const isLoaded = clock.monotonic() < timeoutAt;
  if (assessor !== undefined && needsDiagnosis(selection) && page?.after === undefined)
    await waitAtMost(clock, maxSettleMs, assessor().settle());
  return isLoaded;
}

/** Reports whether the store has this process's recent changes. */
export function surveyWrites(records: OwnNodesOptions['records']): Survey {
  const survey = { partitions: records.partitions, revision: '', usedProfiles: [], records: [] };
  if (records.storeError !== undefined) return { ...survey, writes: 'FAILING' };
  return { ...survey, writes: records.isWriteDelayed ? 'DELAYED' : 'CURRENT' };
}

async function checkConditions(
  { records, site }: OwnNodesOptions,
  conditions: readonly StoredCondition[],
): Promise<Survey> {
  const survey = surveyWrites(records);
  if (conditions.length === 0) return survey;
  const diagnose = await site.current();
  const isStale = ([identity, condition]: StoredCondition): boolean => {
    const record = records.get(identity);
    if (record === undefined) return false;
    if (record.assessment?.condition !== condition) return true;
    return diagnose(record).findings.some(({ code }) => code === 'BEING_CHECKED');
  };
  const stale = conditions.filter(isStale).map(([identity]) => identity);
  return { ...survey, stale };
}

/** The survey covers only the partitions that this process had for the whole write. */
async function flushOwnNodes({ records, clock }: OwnNodesOptions): Promise<Survey> {
  const before = new Set(records.partitions);
  let writeError: string | undefined = 'the store does not answer';
  const flushed = records.flush().then(() => {
    writeError = records.writeError;
  });
  await waitAtMost(clock, maxFlushWaitMs, flushed);
  const partitions = records.partitions.filter((partition) => before.has(partition));
  return { partitions, revision: '', usedProfiles: [], records: [], writeError };
}

/** Lets other work run between the slices, because 100,000 nodes take half a second. */
async function summariseInSlices(
  records: readonly NodeRecord[],
  matches: (record: NodeRecord) => boolean,
  diagnose: Diagnose,
  now: number,
): Promise<Summary> {
  const summaries: Summary[] = [];
  for (let start = 0; start < records.length; start += sliceSize) {
    if (start > 0) await setImmediate();
    summaries.push(summarise(records.slice(start, start + sliceSize).filter(matches), diagnose, now));
  }
  return mergeSummaries(summaries);
}

function hasProfile(records: Iterable<NodeRecord>, name: string): boolean {
  for (const { profile } of records) if (profile === name) return true;
  return false;
}

function selectorOf(
  selection: NodeSelection,
  diagnose: Diagnose,
  table: DataTable | undefined,
): (record: NodeRecord) => boolean {
  const { profiles, findings, health, data, exclude = [] } = selection;
  const matchesFilter = matcherOf(selection);
  const matchesRow = rowMatcherOf(data ?? [], table);
  return (record) => {
    if (!matchesFilter(record) || !matchesRow(record.identity)) return false;
    if (profiles?.includes(record.profile ?? '') === false) return false;
    if (exclude.some((glob) => matchesGlob(glob, record.identity))) return false;
    if (findings === undefined && health === undefined) return true;
    const diagnosis = diagnose(record);
    if (health?.includes(diagnosis.health) === false) return false;
    return findings === undefined || diagnosis.findings.some(({ code }) => findings.includes(code));
  };
}
