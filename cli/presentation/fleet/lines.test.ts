import { expect, it } from 'vitest';
import {
  GetFleetTotalsResponse,
  NodeCondition,
  NodeRecord,
  NodeState,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { UpdateState } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import { fromNoon, plainView } from '../../../test/support/views.js';
import { RecordTable, totalsLines } from './lines.js';

function linesFor(failed: number): string[] {
  const states = [
    { state: NodeState.RUNNING, count: 28 - failed },
    { state: NodeState.FAILED, count: failed },
  ];
  const reasons = [
    { reason: 'UNREACHABLE', count: 21 },
    { reason: 'HELPER_EXIT', count: 7 },
  ];
  return totalsLines(GetFleetTotalsResponse.fromPartial({ total: 28, states, reasons }), plainView);
}

it('explains the counts by reason only if they exceed the failed nodes', () => {
  expect(linesFor(18).at(-1)).toBe('  (18 failed and 10 being retried)');
  expect(linesFor(28).at(-1)).toContain('HELPER_EXIT');
});

it('accounts for refused and retired nodes apart from the failing ones', () => {
  const totals = GetFleetTotalsResponse.fromPartial({
    states: [
      { state: NodeState.FAILED, count: 9 },
      { state: NodeState.REFUSED, count: 2 },
    ],
    reasons: [
      { reason: 'UNREACHABLE', count: 9 },
      { reason: 'NODE_RETIRED', count: 4 },
      { reason: 'NODE_REFUSED', count: 3 },
    ],
  });
  expect(totalsLines(totals, plainView).at(-1)).toBe(
    '  (9 failed, 2 refused, 1 being retried after a refusal and 4 retired)',
  );
});

const confirmed = {
  identity: 'web-01.example.net',
  state: NodeState.CONFIRMED,
  stateSince: fromNoon(-3_000_000),
};
const enrolled = {
  ...confirmed,
  address: '10.0.0.11:7430',
  profile: 'web',
  revision: '0123456789abcdef',
  credentialExpiresAt: fromNoon(2_000_000),
  lastSeenAt: fromNoon(-250),
};
const failure = { state: UpdateState.FAILED, since: fromNoon(-9), reason: 'HELPER_EXIT', message: 'no rack' };

function tableOf(records: Parameters<typeof NodeRecord.create>[0][], columns?: number): string[] {
  return new RecordTable({ ...plainView, columns }).lines(records.map((each) => NodeRecord.create(each)));
}

it('shows expiry, check-ins and profiles only if a node has them', () => {
  expect(tableOf([confirmed])[0]).toMatch(/^IDENTITY +STATE +SINCE$/);
  expect(tableOf([enrolled, { ...enrolled, credentialExpiresAt: fromNoon(-1) }], 80)).toEqual([
    'IDENTITY            STATE          SINCE  EXPIRES   SEEN  PROFILE',
    'web-01.example.net  confirmed  34 d 17 h     23 d  4 min  web@01234567',
    'web-01.example.net  confirmed  34 d 17 h  expired  4 min  web@01234567',
  ]);
});

it('shows a failed update and a failed renewal', () => {
  const [, ...rows] = tableOf([
    { ...confirmed, update: failure },
    { ...confirmed, renewal: failure },
  ]);
  expect(rows.map((row) => row.split(/ {2,}/).slice(3))).toEqual([
    ['update failed', 'HELPER_EXIT; no rack'],
    ['renewal failed', 'HELPER_EXIT; no rack'],
  ]);
});

it('fits 80 columns and keeps failures and expiry if every column has a value', () => {
  const failed = { ...enrolled, state: NodeState.FAILED, consecutiveFailures: 3, nextRetryAt: fromNoon(50) };
  const lines = tableOf([{ ...enrolled, renewal: failure }, failed], 80);
  expect(lines[1]).toMatch(/renewal failed +23 d$/);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});

it('shows the condition, and marks clones and credentials within 80 columns', () => {
  const lines = tableOf(
    [
      {
        ...enrolled,
        installation: { condition: NodeCondition.OUTDATED, credentials: [{ fault: 'MISSING' }] },
      },
      {
        ...enrolled,
        installation: { condition: NodeCondition.CURRENT, credentials: [{ renewalFailure: 'X' }] },
      },
      { ...enrolled, installation: { condition: NodeCondition.MODIFIED }, clone: {} },
    ],
    80,
  );
  expect(lines.join()).toMatch(/outdated +bad credential.*current +renewal failed.*modified.* cloned/);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});

it('marks a failed rollback after a later update has changed nothing', () => {
  const record = { ...enrolled, update: { state: UpdateState.UNCHANGED }, rollbackFailedAt: new Date(0) };
  expect(tableOf([record], 80).join()).toContain('rollback failed');
});
