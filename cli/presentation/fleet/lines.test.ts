import { describe, expect, it } from 'vitest';
import { HealthCounts, NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import {
  GetFleetTotalsResponse,
  NodeCondition,
  NodeRecord,
  NodeState,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { fromNoon, plainView } from '../../../test/support/views.ts';
import { briefColumns, healthLine, RecordTable, totalsLines } from './lines.ts';

function linesFor(failed: number): string[] {
  const states = [
    { state: NodeState.RUNNING, count: 28 - failed },
    { state: NodeState.FAILED, count: failed },
  ];
  const reasons = [
    { reason: 'UNREACHABLE', count: 21 },
    { reason: 'HELPER_EXIT', count: 7 },
  ];
  return totalsLines(
    GetFleetTotalsResponse.fromPartial({ total: 28, states, reasons }),
    undefined,
    plainView,
  );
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
  expect(totalsLines(totals, undefined, plainView).at(-1)).toBe(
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
  revision: '0123456789abcdef-9f031498',
  credentialExpiresAt: fromNoon(2_000_000),
  lastSeenAt: fromNoon(-250),
};
const failing = (...codes: string[]) => ({
  health: NodeHealth.FAILING,
  findings: codes.map((code) => ({ code, details: 'no rack' })),
});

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

it("shows the health, each finding's code once, and the details of the first", () => {
  const [, row] = tableOf([
    { ...confirmed, ...failing('UPDATE_FAILED', 'RENEWAL_FAILED', 'RENEWAL_FAILED') },
  ]);
  expect(row?.split(/ {2,}/).slice(1)).toEqual([
    'failing',
    'confirmed',
    '34 d 17 h',
    'UPDATE_FAILED,RENEWAL_FAILED',
    'no rack',
  ]);
});

it('fits 80 columns and keeps findings and expiry if every column has a value', () => {
  const failed = { ...enrolled, state: NodeState.FAILED, consecutiveFailures: 3, nextRetryAt: fromNoon(50) };
  const installation = { condition: NodeCondition.OUTDATED };
  const lines = tableOf(
    [{ ...enrolled, installation, ...failing('RENEWAL_FAILED', 'OUTDATED') }, failed],
    80,
  );
  expect(lines[1]).toMatch(/failing +confirmed .*RENEWAL_FAILED \+1 +23 d$/);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});

it('colours only a well node green', () => {
  const installation = { condition: NodeCondition.CURRENT };
  const records = [{ health: NodeHealth.WELL }, failing('CLONE_RUNNING')].map((each) =>
    NodeRecord.create({ ...enrolled, installation, ...each }),
  );
  const [, ...rows] = new RecordTable({ ...plainView, colour: true }).lines(records);
  expect(rows.map((row) => row.includes('\u001b[32m'))).toEqual([true, false]);
});

describe('without --verbose', () => {
  const findings = [{ code: 'UPDATE_FAILED', cause: 'could not be updated, because its activation failed' }];
  const broken = { ...enrolled, health: NodeHealth.FAILING, findings };
  const briefLines = (record: Parameters<typeof NodeRecord.create>[0], columns = briefColumns([], 'wrap')) =>
    new RecordTable({ ...plainView, columns: 80 }, columns)
      .lines([NodeRecord.create(record)])
      .join('\n')
      .split('\n');

  it('counts the nodes by health, or by state if their health is unknown', () => {
    const totals = { total: 3, states: [{ state: NodeState.CONFIRMED, count: 3 }] };
    const health = HealthCounts.create({ total: 3, well: 2, failing: 1 });
    expect(healthLine(totals, health, plainView)).toBe('3 nodes: 2 well, 1 failing');
    expect(healthLine(totals, undefined, plainView)).toBe('3 nodes: 3 confirmed');
  });

  it('wraps the whole sentence beside a long name', () => {
    expect(briefLines({ ...broken, identity: 'web-0001.frankfurt.example.net' })).toEqual([
      'IDENTITY                        HEALTH   SUMMARY',
      'web-0001.frankfurt.example.net  failing  could not be updated, because its',
      '                                         activation failed',
    ]);
  });

  it('shows the profile if it fits', () => {
    expect(briefLines({ ...enrolled, health: NodeHealth.WELL })[1]).toMatch(/net +well +web@01234567$/);
  });

  it('keeps a wanted column, and can truncate the sentence instead of wrapping it', () => {
    expect(briefLines(broken, briefColumns(['ADDRESS'], 'truncate')).slice(1)).toEqual([
      'web-01.example.net  failing  10.0.0.11:7430  could not be updated, because its…',
    ]);
  });
});
