import { describe, expect, test } from 'vitest';
import { Change } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import { NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { GetHostResponse, WaitCause } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { Rollout } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { fromNoon, hostileTitle, plainView } from '../../../test/support/views.ts';
import type { History } from '../describe/attention.ts';
import { whyLines } from './why.ts';

type Given = NonNullable<Parameters<typeof GetHostResponse.create>[0]>;

const failed = {
  code: 'PROVISIONING_FAILED',
  severity: 'WARNING',
  reason: 'ACTIVATION_FAILED',
  cause: 'could not be provisioned',
  details: 'hook failed\n\u001b[2Jbad port',
  advice: 'Fix the hook',
};
const backoff = { cause: WaitCause.BACKOFF, until: fromNoon(252), message: 'What to do: wait' };

function why(given: Given, columns?: number, history?: History): string {
  const record = {
    identity: 'n1',
    health: NodeHealth.FAILING,
    state: NodeState.FAILED,
    findings: [failed],
    ...given.record,
  };
  return whyLines(GetHostResponse.create({ ...given, record }), { ...plainView, columns }, history).join(
    '\n',
  );
}

test('shows the health, the cause, the escaped details, one piece of advice and the next attempt', () => {
  expect(why({ waits: [backoff], runs: [{ reason: 'UNREACHABLE' }] })).toBe(`n1 is failing.
It could not be provisioned.
  hook failed
  \\u{1b}[2Jbad port

What to do: Fix the hook.
The next attempt is in 4 min 12 s, at 12:04:12.`);
});

describe('after a failed change', () => {
  const change = Change.create({
    id: 'c0ffee00-1',
    title: hostileTitle.typed,
    revision: 'abc',
    undoRevision: 'old',
  });
  const rollout = Rollout.create({ id: 'r1', revision: 'abc', undoRevision: 'old', undoChange: change.id });
  const whyAfter = (origin: string, history: History) =>
    why({ record: { findings: [{ ...failed, origin }] } }, undefined, history);

  test.each([
    ['r1', [rollout]],
    ['abc-secrets', []],
  ])('names the undo for a finding with the origin %s', (origin, rollouts) => {
    expect(whyAfter(origin, { changes: [change], rollouts })).toContain(
      `To undo change c0ffee00 "${hostileTitle.shown}", run "slipway apply --undo c0ffee00".`,
    );
  });

  test('names no undo for another cause, or if the provisioner advises none', () => {
    expect(whyAfter('r0', { changes: [change], rollouts: [rollout] })).not.toContain('undo');
    expect(whyAfter('abc', { changes: [{ ...change, undoRevision: '' }] })).not.toContain('undo');
  });
});

test.each([
  ['has the profile web, revision 01234567', { profile: 'web', revision: '0123456789abcdef-9f031498' }],
  ['was configured by the helper', { lastRunAt: fromNoon(-5) }],
  ['reports that it is configured', {}],
])('says of a well node only that it %s', (expected, source) => {
  const record = { health: NodeHealth.WELL, state: NodeState.CONFIRMED, findings: [], ...source };
  const waits = [{ cause: WaitCause.HOLD, until: fromNoon(5) }];
  expect(why({ record, waits })).toBe(`n1 is well.\nIt ${expected}.`);
});

test('adds a further finding only if it is an independent problem', () => {
  const findings = [
    failed,
    { severity: 'WARNING', cause: 'has a clone\u001b', advice: 'Switch it off' },
    { severity: 'WARNING', cause: 'is outdated', advice: failed.advice, secondary: true },
    { severity: 'INFO', cause: 'is being checked', advice: 'Wait' },
  ];
  const text = why({ record: { findings } });
  expect(text).toContain('\nAlso, it has a clone\\u{1b}.\nAdd --verbose');
  expect(text).not.toMatch(/outdated|checked|Switch/);
});

test.each([
  ['waits for provisioning to be resumed', [backoff, { cause: WaitCause.PAUSED }]],
  ["follows the node's next report", [{ cause: WaitCause.SIGHTING }]],
  ['is now, at 12:00:00', [{ ...backoff, until: fromNoon(-5) }]],
  ['is in 5 s, at 12:00:05, at the earliest', [{ cause: WaitCause.HOLD, until: fromNoon(5) }]],
])('says that the next attempt %s', (expected, waits) => {
  expect(why({ waits })).toContain(`The next attempt ${expected}.`);
});

test('wraps to the terminal width', () => {
  const lines = why({ waits: [backoff] }, 24).split('\n');
  expect(lines.filter((line) => line.length > 24)).toEqual([]);
});

test('shows the state if this version does not know the health', () => {
  expect(why({ record: { health: NodeHealth.UNRECOGNIZED, findings: [] } })).toMatch(/state +failed/);
});

describe('refusals', () => {
  const refusal = {
    reason: 'KEY_MISMATCH',
    source: '10.0.0.9',
    message: 'taken\u001b',
    lastAt: fromNoon(-5),
  };
  const claim = { severity: 'INFO', nodeKey: 'a' };

  test.each([
    ['appear once for each reason', [failed], ['a', 'b'], 1],
    ['are covered by a finding with their key', [claim], ['a'], 0],
    ['are covered by a finding with their reason', [{ reason: refusal.reason }], ['a'], 0],
    ['are not covered by a finding about another machine', [{ ...claim, reason: refusal.reason }], ['b'], 1],
    ['are not covered by a finding that is not shown', [failed, claim], ['a'], 1],
  ])('%s', (_, findings, keys, expected) => {
    const refusals = keys.map((nodeKey) => ({ ...refusal, nodeKey }));
    const lines = why({ record: { findings }, refusals: { refusals } }).split('\n');
    const text = 'A machine at 10.0.0.9 was refused under this name 5 s ago: taken\\u{1b}.';
    expect(lines.filter((line) => line === text)).toHaveLength(expected);
  });
});

test('shows an ignored upgrade beside a more urgent finding, with its version escaped', () => {
  const ignored = { code: 'UPGRADE_IGNORED', severity: 'INFO', cause: 'was not upgraded to 2\u202e' };
  expect(why({ record: { findings: [failed, ignored] } })).toContain(
    'Also, it was not upgraded to 2\\u{202e}.',
  );
});
