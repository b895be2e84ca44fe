// Formats the totals and the table of `slipway fleet`.

import {
  type GetFleetTotalsResponse,
  type NodeRecord,
  NodeState,
  type UpdateStatus,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { isWithdrawn } from '../../../shared/model/withdrawn-update.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { reasonsNote } from '../describe/failures.js';
import { credentialMark, describeFaults, styledCondition } from '../describe/installation.js';
import { describeReason } from '../describe/reasons.js';
import { enumName } from '../text/enum-name.js';
import { colourise, plainText, type Style, type StyledText } from '../text/style.js';
import { type Column, table } from '../text/table.js';
import { formatDistance, formatRoughSpan } from '../text/time.js';
import type { View } from '../text/view.js';
import { truncate } from '../text/wrap.js';

const styles: Partial<Record<NodeState, Style>> = {
  [NodeState.RUNNING]: 'busy',
  [NodeState.AWAITING_CONFIRMATION]: 'busy',
  [NodeState.CONFIRMED]: 'good',
  [NodeState.FAILED]: 'bad',
  [NodeState.REFUSED]: 'busy',
};

const columns: readonly Column[] = [
  { title: 'IDENTITY', noTruncate: true },
  { title: 'STATE', noTruncate: true },
  { title: 'SINCE', alignRight: true, optional: true },
  { title: 'CONDITION' },
  { title: 'REASON', noTruncate: true },
  { title: 'FAILED', alignRight: true, optional: true },
  { title: 'RETRY IN', alignRight: true, optional: true },
  { title: 'EXPIRES', alignRight: true, noTruncate: true },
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

export function styledNodeState(state: NodeState): {
  readonly text: string;
  readonly style: Style | undefined;
} {
  return { text: nodeStateName(state), style: styles[state] };
}

/** Returns a line such as `12 nodes: 10 confirmed, 2 failed`. */
export function totalsLine(
  { total, states }: Pick<GetFleetTotalsResponse, 'total' | 'states'>,
  view: View,
): string {
  const parts = states
    .filter((entry) => entry.count > 0)
    .map(({ state, count: nodes }) =>
      colourise({ text: `${nodes} ${nodeStateName(state)}`, style: styles[state] }, view),
    );
  return `${count(total, 'node')}${total === 0 ? '' : `: ${parts.join(', ')}`}`;
}

/** Returns the totals by state, then one line for each failure reason. */
export function totalsLines(totals: GetFleetTotalsResponse, view: View): string[] {
  const countWidth = String(totals.reasons[0]?.count ?? '').length;
  const reasonWidth = Math.max(0, ...totals.reasons.map(({ reason }) => printable(reason).length));
  const reasons = totals.reasons.map(({ reason, count: nodes }) => {
    const line = `  ${String(nodes).padStart(countWidth)} ${printable(reason).padEnd(reasonWidth)}  ${describeReason(reason)}`;
    return truncate(line.trimEnd(), view.columns ?? line.length);
  });
  const note = reasonsNote(totals);
  return [totalsLine(totals, view), ...reasons, ...(note === '' ? [] : [`  (${note})`])];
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
  const { state, nextRetryAt, consecutiveFailures, lastSeenAt, profile, revision = '' } = record;
  const [failed, failure] = failedUpdate(record) ?? [];
  const marks = [
    record.clone && 'cloned',
    record.rollbackFailedAt ? 'rollback failed' : credentialMark(record) || failed,
  ];
  const isRetryAhead = nextRetryAt !== undefined && nextRetryAt.getTime() > view.now;
  const returned =
    record.unexpectedReturnAt &&
    `returned unrequested ${formatDistance(record.unexpectedReturnAt, view)} ago`;
  return [
    printable(record.identity),
    styledNodeState(state),
    formatDistance(record.stateSince, view),
    styledCondition(record),
    printable(record.reason) || { text: marks.filter(Boolean).join(', '), style: 'bad' },
    consecutiveFailures === 0 ? '' : String(consecutiveFailures),
    isRetryAhead ? formatDistance(nextRetryAt, view) : '',
    expiryCell(record, view),
    lastSeenAt === undefined ? '' : formatRoughSpan(view.now - lastSeenAt.getTime()),
    profile ? printable(`${profile}@${revision.replaceAll(/(\w{8})\w+/g, '$1')}`) : '',
    printable(record.address),
    printable(record.version),
    {
      text: [
        returned,
        describeFaults(record),
        failure && printable(failure.reason),
        shortMessage(failure ?? record),
      ]
        .filter(Boolean)
        .join('; '),
      style: 'quiet',
    },
  ];
}

function expiryCell({ credentialExpiresAt }: NodeRecord, view: View): StyledText {
  if (credentialExpiresAt === undefined) return '';
  const leftMs = credentialExpiresAt.getTime() - view.now;
  return leftMs > 0 ? formatRoughSpan(leftMs) : { text: 'expired', style: 'bad' };
}

function failedUpdate({ state, update, renewal }: NodeRecord): [label: string, UpdateStatus] | undefined {
  if (state !== NodeState.CONFIRMED) return undefined;
  if (update?.state === UpdateState.FAILED && !isWithdrawn(update.reason)) return ['update failed', update];
  return renewal?.state === UpdateState.FAILED && !isWithdrawn(renewal.reason)
    ? ['renewal failed', renewal]
    : undefined;
}

function longer(a: StyledText, b: StyledText): StyledText {
  return plainText(b).length > plainText(a).length ? b : a;
}
