// Formats the totals and the table of `slipway fleet`.

import type { HealthCounts } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import {
  type GetFleetTotalsResponse,
  type NodeRecord,
  NodeState,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { displayAddress } from '../../../shared/model/route.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { reasonsNote, retired } from '../describe/failures.ts';
import { causeOf, codesOf, healthCounts, healthOf, healthStyles, isFreeze } from '../describe/findings.ts';
import { describeFaults, styledCondition } from '../describe/installation.ts';
import { describeReason } from '../describe/reasons.ts';
import { enumName } from '../text/enum-name.ts';
import { colourise, plainText, type Style, type StyledText } from '../text/style.ts';
import { type Column, table } from '../text/table.ts';
import { formatDistance, formatRoughSpan } from '../text/time.ts';
import type { View } from '../text/view.ts';
import { truncate } from '../text/wrap.ts';

/** No state is green, because a confirmed node can have a problem. */
const styles: Partial<Record<NodeState, Style>> = {
  [NodeState.RUNNING]: 'busy',
  [NodeState.AWAITING_CONFIRMATION]: 'busy',
  [NodeState.FAILED]: 'bad',
  [NodeState.REFUSED]: 'busy',
};

const verboseColumns: readonly Column[] = [
  { title: 'IDENTITY', noTruncate: true },
  { title: 'HEALTH', noTruncate: true },
  { title: 'STATE', noTruncate: true },
  { title: 'SINCE', alignRight: true, optional: true },
  { title: 'CONDITION', optional: true },
  { title: 'FINDINGS', noTruncate: true },
  { title: 'REASON', noTruncate: true },
  { title: 'FAILED', alignRight: true, optional: true },
  { title: 'RETRY IN', alignRight: true, optional: true },
  { title: 'EXPIRES', alignRight: true, noTruncate: true },
  { title: 'UPDATED', alignRight: true, optional: true },
  { title: 'SEEN', alignRight: true, optional: true },
  { title: 'PROFILE', optional: true },
  { title: 'ADDRESS', optional: true },
  { title: 'VERSION', optional: true },
  { title: 'MESSAGE', optional: true },
];

/**
 * Returns the columns that `slipway fleet` shows by default.
 *
 * @param wanted the titles of further columns, which are never truncated
 */
export function briefColumns(wanted: readonly string[], overflow: 'wrap' | 'truncate'): Column[] {
  const shown = verboseColumns.flatMap((column): Column[] => {
    if (wanted.includes(column.title)) return [{ ...column, noTruncate: true }];
    return ['IDENTITY', 'HEALTH', 'PROFILE'].includes(column.title) ? [column] : [];
  });
  return [...shown, { title: 'SUMMARY', overflow }];
}

/** Returns the lower-case name, such as `awaiting confirmation`. */
function nodeStateName(state: NodeState): string {
  return enumName(NodeState, state).toLowerCase().replaceAll('_', ' ');
}

/** A retired node has the state SHUT_DOWN, although its machine may still run. */
export function styledNodeState({ state, reason }: Pick<NodeRecord, 'state' | 'reason'>): {
  readonly text: string;
  readonly style: Style | undefined;
} {
  return { text: reason === retired ? 'retired' : nodeStateName(state), style: styles[state] };
}

type StateTotals = Pick<GetFleetTotalsResponse, 'total' | 'states'> &
  Partial<Pick<GetFleetTotalsResponse, 'reasons'>>;

/** Returns, for example, `10 confirmed, 2 failed`. */
function stateCounts({ states, reasons = [] }: StateTotals, view: View): string {
  const retiredNodes = reasons.find(({ reason }) => reason === retired)?.count ?? 0;
  const parts = states.map(({ state, count: nodes }) => ({
    ...styledNodeState({ state, reason: '' }),
    nodes: state === NodeState.SHUT_DOWN ? nodes - retiredNodes : nodes,
  }));
  return [...parts, { text: 'retired', style: undefined, nodes: retiredNodes }]
    .filter(({ nodes }) => nodes > 0)
    .map(({ text, style, nodes }) => colourise({ text: `${nodes} ${text}`, style }, view))
    .join(', ');
}

/** Returns a line such as `12 nodes: 10 confirmed, 2 failed`. */
export function totalsLine(totals: StateTotals, view: View): string {
  return `${count(totals.total, 'node')}${totals.total === 0 ? '' : `: ${stateCounts(totals, view)}`}`;
}

/** Returns a line such as `12 nodes: 10 well, 2 failing`, or the {@link totalsLine} if their health is unknown. */
export function healthLine(totals: StateTotals, health: HealthCounts | undefined, view: View): string {
  if (!health?.total) return totalsLine(totals, view);
  return `${count(health.total, 'node')}: ${healthCounts(health, view)}`;
}

/** Returns a line with the totals by state and by health, then one line for each failure reason. */
export function totalsLines(
  totals: GetFleetTotalsResponse,
  health: HealthCounts | undefined,
  view: View,
): string[] {
  const countWidth = String(totals.reasons[0]?.count ?? '').length;
  const reasonWidth = Math.max(0, ...totals.reasons.map(({ reason }) => printable(reason).length));
  const reasons = totals.reasons.map(({ reason, count: nodes }) => {
    const line = `  ${String(nodes).padStart(countWidth)} ${printable(reason).padEnd(reasonWidth)}  ${describeReason(reason)}`;
    return truncate(line.trimEnd(), view.columns ?? line.length);
  });
  const note = reasonsNote(totals);
  const summary = totalsLine(totals, view) + (health?.total ? `; ${healthCounts(health, view)}` : '');
  return [summary, ...reasons, ...(note === '' ? [] : [`  (${note})`])];
}

/** Formats a table page by page, so that the first rows appear at once. A column widens if a later page needs it. */
export class RecordTable {
  readonly #view: View;
  readonly #columns: readonly Column[];
  /** The widest cell of each column so far. Empty before the first page. */
  #widest: readonly StyledText[] = [];
  #header = '';

  constructor(view: View, columns = verboseColumns) {
    this.#view = view;
    this.#columns = columns;
  }

  /** Returns the page's lines, after a header if this is the first page or a column has appeared. */
  lines(records: readonly NodeRecord[]): string[] {
    if (records.length === 0) return [];
    const rows = records
      .map((record) => cellsOf(record, this.#view))
      .map((cells) => this.#columns.map(({ title }) => cells[title] ?? ''));
    this.#widest = this.#columns.map((_, index) =>
      rows.reduce<StyledText>((widest, row) => longer(widest, row[index] ?? ''), this.#widest[index] ?? ''),
    );
    const [header = '', , ...lines] = table(this.#columns, [this.#widest, ...rows], this.#view);
    const titles = header.replaceAll(' ', '');
    const isNew = titles !== this.#header;
    this.#header = titles;
    return isNew ? [header, ...lines] : lines;
  }
}

/** Returns the cells by the titles of their columns. */
function cellsOf(record: NodeRecord, view: View): Record<string, StyledText> {
  const { nextRetryAt, consecutiveFailures, lastSeenAt, update, profile, revision = '' } = record;
  const health = healthOf(record);
  const style = health && healthStyles[health];
  const isRetryAhead = nextRetryAt !== undefined && nextRetryAt.getTime() > view.now;
  const age = (date: Date | undefined) =>
    date === undefined ? '' : formatRoughSpan(view.now - date.getTime());
  const returnedAt = record.unexpectedReturnAt;
  const returned = returnedAt ? `returned unrequested ${formatDistance(returnedAt, view)} ago` : '';
  const messages = [returned, describeFaults(record), shortMessage(record)];
  return {
    IDENTITY: printable(record.identity),
    HEALTH: { text: health ?? '', style },
    STATE: styledNodeState(record),
    SINCE: formatDistance(record.stateSince, view),
    CONDITION: styledCondition(record),
    FINDINGS: { text: findingsCell(record, view), style: health === 'well' ? undefined : style },
    REASON: printable(record.reason),
    FAILED: consecutiveFailures === 0 ? '' : String(consecutiveFailures),
    'RETRY IN': isRetryAhead ? formatDistance(nextRetryAt, view) : '',
    EXPIRES: expiryCell(record, view),
    UPDATED: update?.state === UpdateState.CONFIRMED ? age(update.since) : '',
    SEEN: age(lastSeenAt),
    PROFILE: profile ? printable(revision ? `${profile}@${shortRevision(revision)}` : profile) : '',
    ADDRESS: printable(displayAddress(record.address)),
    VERSION: printable(record.version),
    MESSAGE: { text: messages.filter(Boolean).join('; '), style: 'quiet' },
    SUMMARY: [record.findings[0] && causeOf(record.findings[0]), returned].filter(Boolean).join('; '),
  };
}

/** A terminal has room for one code, such as `UPDATE_FAILED +1`. */
function findingsCell(record: NodeRecord, view: View): string {
  const codes = codesOf(record);
  if (view.columns === undefined || codes.length < 2) return codes.join(',');
  return `${codes[0]} +${codes.length - 1}`;
}

/** Returns the first line of the record's message, or else of its first problem or its freeze. */
function shortMessage({ message, findings }: NodeRecord): string {
  const problem = findings.find(({ severity }) => severity !== 'INFO');
  const freeze = findings.find(isFreeze);
  if (message === '' && problem === undefined && freeze !== undefined) return causeOf(freeze);
  const text = message || problem?.details || (problem?.cause ?? '');
  return printable(text.trim().split('\n', 1)[0] ?? '');
}

function expiryCell({ credentialExpiresAt }: NodeRecord, view: View): StyledText {
  if (credentialExpiresAt === undefined) return '';
  const leftMs = credentialExpiresAt.getTime() - view.now;
  return leftMs > 0 ? formatRoughSpan(leftMs) : { text: 'expired', style: 'bad' };
}

function longer(a: StyledText, b: StyledText): StyledText {
  return plainText(b).length > plainText(a).length ? b : a;
}
