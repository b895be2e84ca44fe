// Compares a candidate's files with those of the current revision, and its text with what each node has.

import { pageSize } from '../../../client/pages.ts';
import { type Bundle, loadBundle, type ProfileSet } from '../../../services/provisioner/offline/profiles.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import {
  FleetServiceService,
  NodeFilter,
  NodeState,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { type NodePlan, PlanResult } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { withoutSecrets } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError, exitCodes } from '../../command-error.ts';
import type { Connection } from '../../connection/connect.ts';
import { profileInputPages } from '../../connection/profile-inputs.ts';
import { recordPages } from '../../connection/records.ts';
import { fetchBundle } from '../../connection/revisions.ts';
import { examples } from '../../presentation/describe/attention.ts';
import {
  type ComparedInput,
  compareNodes,
  DiffLimitError,
  type DiffReport,
  defaultLimits,
} from '../../presentation/diff/report.ts';
import { type ReportNodes, withNodeProgress } from '../../presentation/text/progress.ts';
import type { Terminal } from '../../terminal.ts';
import { type Proposal, readStored } from './proposal.ts';
import type { ChangePlan, Context } from './runner.ts';

export interface FileChange {
  readonly path: string;
  readonly change: 'ADDED' | 'CHANGED' | 'REMOVED';
}

/** The diffs are undefined if there is no current revision, or if the comparison has failed. */
export interface Comparison {
  readonly files: readonly FileChange[];
  /** Compares each node's own revision with the candidate. */
  readonly nodeDiff?: DiffReport;
  /** Compares the current revision with the candidate. It is set for --json, and if `nodeDiff` is empty. */
  readonly diff?: DiffReport;
}

/** The names of nodes, by the ID of the revision to compare. */
type Baselines = ReadonlyMap<string, readonly string[]>;

/** A line with the node's name gives each node a group of its own. */
const diffLimits = { ...defaultLimits, groups: 1_000 };

/** A failed comparison only causes a warning, because the candidate may be the repair of the current revision. */
export async function compareWithNodes(
  { candidate, response: { currentId }, replaces, publishes }: Proposal,
  { plan, omitted }: ChangePlan,
  { flags, provisioner, terminal }: Context,
): Promise<Comparison> {
  let files = replaces ? changedFiles([], candidate.bundle.files) : [];
  if (currentId === '') return { files };
  try {
    const current = replaces ? await fetchBundle(provisioner, currentId) : candidate.bundle;
    files = changedFiles(current.files, candidate.bundle.files);
    const set = replaces ? (await loadBundle(current)).set : candidate.set;
    const compare = (baselines: Baselines) =>
      withNodeProgress(terminal, 'Comparing the text', (report) =>
        compareNodes(
          set,
          candidate.set,
          inputsOf(provisioner, baselines, currentId, report, terminal),
          diffLimits,
        ),
      );
    const changing = namesOf(plan.nodes.filter(({ result }) => result !== PlanResult.UNCHANGED));
    const baselines = await baselinesOf(provisioner, changing);
    const unknown = plan.nodes.filter(
      ({ reason, previousProfile }) => reason === 'NO_DELIVERY' || previousProfile === '',
    );
    warnOfUnknownFiles(namesOf(unknown), terminal);
    const nodeDiff = await compare(baselines);
    const needsDiff = publishes && (flags.json || nodeDiff.groups.length === 0);
    if (!needsDiff) return { files, nodeDiff };

    const affected = namesOf(plan.nodes.filter(wasEvaluated));
    const isSame = baselines.get(currentId)?.length === affected.length;
    const diff = isSame ? nodeDiff : await compare(new Map([[currentId, affected]]));
    const unaffected = omitted + plan.nodes.length - affected.length;
    return { files, nodeDiff, diff: { ...diff, unchanged: diff.unchanged + unaffected } };
  } catch (error) {
    if (!(error instanceof CommandError || error instanceof ConfigError)) throw error;
    const why = error instanceof DiffLimitError ? `it exceeds its limit of ${error.limit}` : error.message;
    terminal.err(`warning: there is no text diff: ${printable(why)}\n`);
    return { files };
  }
}

function changedFiles(old: Bundle['files'], next: Bundle['files']): FileChange[] {
  const before = new Map(old.map(({ path, content }) => [path, content]));
  const after = new Map(next.map(({ path, content }) => [path, content]));
  const paths = [...new Set([...before.keys(), ...after.keys()])].sort();
  return paths.flatMap((path): FileChange[] => {
    const oldContent = before.get(path);
    const newContent = after.get(path);
    if (oldContent === undefined) return [{ path, change: 'ADDED' }];
    if (newContent === undefined) return [{ path, change: 'REMOVED' }];
    return oldContent.equals(newContent) ? [] : [{ path, change: 'CHANGED' }];
  });
}

/** The plan skips the current nodes whose inputs the candidate does not change, and gives them no fingerprint. */
function wasEvaluated({ result, fingerprint }: NodePlan): boolean {
  return result !== PlanResult.UNCHANGED || fingerprint !== undefined;
}

/** Groups nodes by the revision that they have. That of a node from the helper is empty. */
async function baselinesOf(connection: Connection<unknown>, names: readonly string[]): Promise<Baselines> {
  const baselines = new Map<string, string[]>();
  for (const filter of filtersOf(names))
    for await (const page of recordPages({ ...connection, client: FleetServiceService }, filter))
      for (const { identity, revision = '' } of page) {
        const id = withoutSecrets(revision);
        baselines.getOrInsert(id, []).push(identity);
      }
  return baselines;
}

/** Keeps only one further revision in memory at a time. */
async function* inputsOf(
  connection: Connection<unknown>,
  baselines: Baselines,
  currentId: string,
  report: ReportNodes,
  terminal: Terminal,
): AsyncGenerator<ComparedInput> {
  const total = [...baselines.values()].reduce((sum, names) => sum + names.length, 0);
  for (const [id, names] of baselines) {
    const isEarlier = id !== currentId && id !== '';
    const oldSet = isEarlier ? await storedSet(connection, id) : undefined;
    if (isEarlier && oldSet === undefined) warnOfUnknownFiles(names, terminal);
    for (const filter of filtersOf(names)) {
      for await (const page of profileInputPages(connection, filter))
        yield* page.map((input) => ({ ...input, oldSet }));
      report(filter.identities.length, total);
    }
  }
}

/** Returns undefined if the revision is no longer stored, or no longer loads. The current one then stands in for it. */
async function storedSet({ call }: Connection<unknown>, id: string): Promise<ProfileSet | undefined> {
  try {
    return (await readStored(call, id, '')).set;
  } catch (error) {
    const isGone = error instanceof CommandError && error.exitCode === exitCodes.notFound;
    if (isGone || error instanceof ConfigError) return undefined;
    throw error;
  }
}

function warnOfUnknownFiles(names: readonly string[], terminal: Terminal): void {
  if (names.length === 0) return;
  terminal.err(
    `warning: the site does not have the current text of the files on ${examples(names, names.length)}, so the diff's old side may be wrong\n`,
  );
}

function* filtersOf(names: readonly string[]): Generator<NodeFilter> {
  for (let first = 0; first < names.length; first += pageSize)
    yield NodeFilter.create({
      states: [NodeState.CONFIRMED],
      identities: names.slice(first, first + pageSize),
    });
}

function namesOf(nodes: readonly NodePlan[]): string[] {
  return nodes.map(({ identity }) => identity);
}
