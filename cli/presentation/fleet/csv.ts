// Formats node records as CSV (RFC 4180) that is safe to open in a spreadsheet and to print on a terminal.

import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import {
  NodeCondition,
  type NodeRecord,
  NodeState,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { codesOf } from '../describe/findings.ts';
import { describeFaults } from '../describe/installation.ts';
import { enumName } from '../text/enum-name.ts';

type Value = string | number | Date | undefined;

/** Add columns only at the end, because scripts may select them by position. */
const columns: Readonly<Record<string, (record: NodeRecord) => Value>> = {
  identity: (record) => record.identity,
  state: (record) => enumName(NodeState, record.state),
  state_since: (record) => record.stateSince,
  reason: (record) => record.reason,
  message: (record) => record.message,
  address: (record) => record.address,
  version: (record) => record.version,
  profile: (record) => record.profile,
  revision: (record) => record.revision,
  credential_expires_at: (record) => record.credentialExpiresAt,
  last_seen_at: (record) => record.lastSeenAt,
  labels: ({ labels }) =>
    Object.keys(labels)
      .sort()
      .map((name) => `${name}=${labels[name]}`)
      .join(', '),
  first_seen_at: (record) => record.firstSeenAt,
  confirmed_at: (record) => record.confirmedAt,
  consecutive_failures: (record) => record.consecutiveFailures,
  next_retry_at: (record) => record.nextRetryAt,
  update_state: ({ update }) => update && enumName(UpdateState, update.state),
  update_reason: ({ update }) => update?.reason,
  renewal_state: ({ renewal }) => renewal && enumName(UpdateState, renewal.state),
  renewal_reason: ({ renewal }) => renewal?.reason,
  condition: ({ installation }) => installation && enumName(NodeCondition, installation.condition),
  modified_count: ({ installation }) => (installation?.reported ? installation.modifiedCount : undefined),
  credential_problems: describeFaults,
  clone_seen_at: ({ clone }) => clone?.seenAt,
  health: ({ health }) => enumName(NodeHealth, health),
  findings: (record) => codesOf(record).join(', '),
};

/**
 * Matches where a cell with a formula could start. A spreadsheet that splits on semicolons ignores the quotes around
 * a value, so it also starts a cell after each semicolon and line break.
 */
const formulaStart = /(?<=^|[;\n])(?=[\s"]*[-=+@\uFF0D\uFF1D\uFF0B\uFF20])/g;

/** The first line, with its CRLF. */
export const csvHeader: string = lineOf(Object.keys(columns));

/** Returns a row for each record, each ending in CRLF. */
export function csvRows(records: readonly NodeRecord[]): string {
  return records.map((record) => lineOf(Object.values(columns).map((read) => read(record)))).join('');
}

function lineOf(values: readonly Value[]): string {
  return `${values.map(fieldOf).join(',')}\r\n`;
}

function fieldOf(value: Value = ''): string {
  if (value instanceof Date) return value.toISOString();
  const text = String(value).split(/\r?\n/).map(printable).join('\n').replaceAll(formulaStart, "'");
  return /[",;\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
