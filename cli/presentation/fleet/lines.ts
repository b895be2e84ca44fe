// Formats the totals and the table of `slipway fleet`.

import type { HealthCounts } from '../../../shared/gen/slipway/provisioner/v1/findings.js';
import {
  type GetFleetTotalsResponse,
  type NodeRecord,
  NodeState,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { displayAddress } from '../../../shared/model/route.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { reasonsNote, retired } from '../describe/failures.js';
import { codesOf, healthCounts, healthOf, healthStyles } from '../describe/findings.js';
import { describeFaults, styledCondition } from '../describe/installation.js';
import { describeReason } from '../describe/reasons.js';
import { enumName } from '../text/enum-name.js';
import { colourise, plainText, type Style, type StyledText } from '../text/style.js';
import { type Column, table } from '../text/table.js';
import { formatDistance, formatRoughSpan } from '../text/time.js';
import type { View } from '../text/view.js';
import { truncate } from '../text/wrap.js';

/** No state is green, because a confirmed node can have a problem. */
const styles: Partial<Record<NodeState, Style>> = {
  [NodeState.RUNNING]: 'busy',
  [NodeState.AWAITING_CONFIRMATION]: 'busy',
  [NodeState.FAILED]: 'bad',
  [NodeState.REFUSED]: 'busy',
};

const columns: readonly Column[] = [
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

/** Returns the lower-case name, such as `awaiting confirmation`. */
export function nodeStateName(state: NodeState): string {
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

/** Like {@link totalsLine}, followed by the nodes' health if it is known. */
export function summaryLine(totals: StateTotals, health: HealthCounts | undefined, view: View): string {
  return totalsLine(totals, view) + (health?.total ? `; ${healthCounts(health, view)}` : '');
}

/** Returns the {@link summaryLine}, then one line for each failure reason. */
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
  return [summaryLine(totals, health, view), ...reasons, ...(note === '' ? [] : [`  (${note})`])];
}

/** Formats a table page by page, so that the first rows appear at once. A column widens if a later page needs it. */
export class RecordTable {
  readonly #view: View;
  /** The widest cell of each column so far. Empty before the first page. */
  #widest: readonly StyledText[] = [];
  #header = '';

  constructor(view: View) {
    this.#view = view;
  }

  /** Returns the page's lines, after a header if this is the first page or a column has appeared. */
  lines(records: readonly NodeRecord[]): string[] {
    if (records.length === 0) return [];
    const rows = records.map((record) => rowOf(record, this.#view));
    this.#widest = columns.map((_, index) =>
      rows.reduce<StyledText>((widest, row) => longer(widest, row[index] ?? ''), this.#widest[index] ?? ''),
    );
    const [header = '', , ...lines] = table(columns, [this.#widest, ...rows], this.#view);
    const titles = header.replaceAll(' ', '');
    const isNew = titles !== this.#header;
    this.#header = titles;
    return isNew ? [header, ...lines] : lines;
  }
}

/** Returns the first line of the record's message, made safe for a terminal. */
export function shortMessage({ message }: Pick<NodeRecord, 'message'>): string {
  return printable(message.trim().split('\n', 1)[0] ?? '');
}

function rowOf(record: NodeRecord, view: View): StyledText[] {
  const { nextRetryAt, consecutiveFailures, lastSeenAt, update, profile, revision = '' } = record;
  const health = healthOf(record);
  const style = health && healthStyles[health];
  const isRetryAhead = nextRetryAt !== undefined && nextRetryAt.getTime() > view.now;
  const age = (date: Date | undefined) =>
    date === undefined ? '' : formatRoughSpan(view.now - date.getTime());
  return [
    printable(record.identity),
    { text: health ?? '', style },
    styledNodeState(record),
    formatDistance(record.stateSince, view),
    styledCondition(record),
    { text: findingsCell(record, view), style: health === 'well' ? undefined : style },
    printable(record.reason),
    consecutiveFailures === 0 ? '' : String(consecutiveFailures),
    isRetryAhead ? formatDistance(nextRetryAt, view) : '',
    expiryCell(record, view),
    update?.state === UpdateState.CONFIRMED ? age(update.since) : '',
    age(lastSeenAt),
    profile ? printable(`${profile}@${revision.replaceAll(/(\w{8})\w+/g, '$1')}`) : '',
    printable(displayAddress(record.address)),
    printable(record.version),
    { text: messageCell(record, view), style: 'quiet' },
  ];
}

/** A terminal has room for one code, such as `UPDATE_FAILED +1`. */
function findingsCell(record: NodeRecord, view: View): string {
  const codes = codesOf(record);
  if (view.columns === undefined || codes.length < 2) return codes.join(',');
  return `${codes[0]} +${codes.length - 1}`;
}

function messageCell(record: NodeRecord, view: View): string {
  const { unexpectedReturnAt: returnedAt, message, findings } = record;
  const returned = returnedAt ? `returned unrequested ${formatDistance(returnedAt, view)} ago` : '';
  const problem = findings.find(({ severity }) => severity !== 'INFO');
  const details = shortMessage({ message: message || problem?.details || (problem?.cause ?? '') });
  return [returned, describeFaults(record), details].filter(Boolean).join('; ');
}

function expiryCell({ credentialExpiresAt }: NodeRecord, view: View): StyledText {
  if (credentialExpiresAt === undefined) return '';
  const leftMs = credentialExpiresAt.getTime() - view.now;
  return leftMs > 0 ? formatRoughSpan(leftMs) : { text: 'expired', style: 'bad' };
}

function longer(a: StyledText, b: StyledText): StyledText {
  return plainText(b).length > plainText(a).length ? b : a;
}
