import { expect, test } from 'vitest';
import { Finding } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import {
  NodePlan,
  PlanEffects,
  PlanNodesResponse,
  PlanResult,
} from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { plainView } from '../../../test/support/views.ts';
import { planView } from '../../ui/views/plan.ts';
import { planLines } from './lines.ts';

const { CHANGED, UNCHANGED, FAILED, UNKNOWN } = PlanResult;

function render(nodes: Partial<NodePlan>[], { full = false, updatesEnabled = true } = {}): string {
  const named = nodes.map((node, index) => NodePlan.create({ identity: `n${index}`, ...node }));
  const plan = PlanNodesResponse.create({ nodes: named, revision: 'abc', updatesEnabled });
  return planLines(plan, { full, selection: ['--match', 'n*'] }, plainView).join('\n');
}

function viewOf(nodes: Partial<NodePlan>[], profilesProblem = '') {
  const plan = PlanNodesResponse.create({ nodes, profilesProblem });
  return planView(
    '',
    { ...plan, revisionChanged: false, failedElsewhere: [], filterWarnings: [] },
    new Date(),
    plainView,
  );
}

test('groups nodes by their changes and messages, and ends with the command', () => {
  const web = { result: CHANGED, changed: ['/etc/a'], profile: 'web' };
  const failed = { result: FAILED, reason: 'HELPER_EXIT', message: 'exit 1\nno \u001b[2Jroute' };
  const unknown = {
    result: UNKNOWN,
    reason: 'PLAN_TIMEOUT',
    message: 'late',
    advice: 'Pass a longer --timeout',
  };
  const moved = { result: CHANGED, added: ['/etc/b\n'], removed: ['/etc/a'] };
  expect(render([unknown, moved, web, web, failed, { result: UNCHANGED }])).toMatchInlineSnapshot(`
    "2 nodes would change (profile web):
      changed  /etc/a
        n2, n3

    1 node would change:
      added    /etc/b\\u{a}
      removed  /etc/a
        n1

    1 node would fail:
      HELPER_EXIT: exit 1 | no \\u{1b}[2Jroute
        n4

    1 node unknown:
      PLAN_TIMEOUT: late
      Pass a longer --timeout.
        n0

    Planned 6 nodes at revision abc: 3 would change, 1 would fail, 1 unknown, 1 unchanged.
    To apply the changes and bring the unknown nodes up to date, run: slipway update --match 'n*'"
  `);
});

test('shortens long lists unless they are wanted in full', () => {
  const paths = Array.from({ length: 25 }, (_, n) => `/f${n}`);
  const nodes = [
    ...Array.from({ length: 11 }, () => ({ result: CHANGED, added: paths })),
    ...paths.map((path) => ({ result: CHANGED, removed: [path] })),
  ];
  expect(render(nodes).match(/\d+ more \w+/g)).toEqual(['5 more paths', '1 more node', '16 more groups']);
  expect(render(nodes, { full: true })).toMatch(/added +\/f24\n.*n10\n.*n35\n/s);
});

test('says that nothing would change only if no node is unknown', () => {
  expect(render([{ result: UNCHANGED }])).toBe(
    'Planned 1 node at revision abc: 1 unchanged.\nNothing would change.',
  );
  expect(render([{ result: UNCHANGED }, { result: UNKNOWN }])).toContain('No change is known');
});

test('suggests reprovisioning if the site cannot update nodes', () => {
  expect(render([{ result: CHANGED }], { updatesEnabled: false })).toMatch(
    /slipway reprovision --match 'n\*'$/,
  );
});

test('lists local edits and clones, also in the dashboard, and counts modified nodes apart', () => {
  const advice = 'Run "slipway update NAME --force"';
  const edited = { result: UNCHANGED, modifiedPaths: ['/a\n'], modifiedCount: 3, advice };
  const clone = Finding.create({ code: 'CLONE_RUNNING', severity: 'WARNING', cause: 'has a clone' });
  const nodes = [edited, { result: UNCHANGED, findings: [clone] }];
  expect(render(nodes)).toMatch(
    /^1 node modified locally:\n {2}edited +\/a\\u\{a\}\n.*2 more files.*update n0 --force".\n +n0\n.*CLONE_RUNNING.*n1 has a clone.*1 modified locally, 1 unchanged.\nNo node would change, but those listed above need attention/s,
  );
  expect(render([edited])).toContain('Nothing would change without --force');
  expect(render([{ ...edited, result: CHANGED }])).toContain('overwrites these local edits');
  expect(viewOf(nodes)).toMatchObject({
    selected: 0,
    groups: [
      { result: { text: 'Modified locally' }, paths: { length: 2 } },
      { result: { text: 'Clone running' } },
    ],
  });
});

test.each([FAILED, UNKNOWN, PlanResult.REFUSED, PlanResult.DEFERRED])(
  'does not suggest reprovisioning a selection with a node of result %s',
  (result) => {
    expect(render([{ result: CHANGED }, { result }], { updatesEnabled: false })).not.toContain(
      'slipway reprovision',
    );
  },
);

test('lists effects, lost profiles, refused paths and moves, also in the dashboard', () => {
  const effects = PlanEffects.create({
    deleted: ['a'],
    restored: ['b'],
    leftInPlace: ['c'],
    services: ['nginx'],
    nodeHooks: true,
    rulesKnown: true,
  });
  const nodes = [
    { result: CHANGED, removed: ['a', 'b', 'c'], effects },
    { result: CHANGED, removed: ['a'], effects: PlanEffects.create({ undetermined: ['a'] }) },
    { result: FAILED, reason: 'PROFILE_LOST', message: 'it had web', advice: 'Correct the match' },
    {
      result: FAILED,
      reason: 'PATH_NOT_ALLOWED',
      message: '1 path',
      refusedPaths: ['/d'],
      advice: 'Correct the path',
    },
    { result: UNCHANGED, profile: 'db', previousProfile: 'web' },
  ];
  expect(render(nodes)).toMatchInlineSnapshot(`
    "1 node would change:
      removed        a
      restored       b
      left in place  c
      Runs the hooks of: the node, nginx.
        n0

    1 node would change:
      dropped  a
      The agent has not reported whether a dropped file is removed, restored or left in place.
      It is not known which hooks run, or whether the agent allows the paths.
        n1

    1 node without a profile:
      PROFILE_LOST: it had web
      Correct the match.
        n2

    1 node would fail:
      PATH_NOT_ALLOWED: 1 path
      refused  /d
      Correct the path.
        n3

    1 node unchanged (profile db):
      Moves from profile web to profile db.
        n4

    Planned 5 nodes at revision abc: 2 would change, 1 without a profile, 1 would fail, 1 unchanged.
    To apply the changes, run: slipway update --match 'n*'"
  `);
  expect(viewOf(nodes.map((node) => ({ ...node, selected: node.result === CHANGED })))).toMatchObject({
    selected: 2,
    groups: [
      { paths: ['Removed', 'Restored', 'Left in place'].map((text) => ({ change: { text } })) },
      { messages: { length: 2 } },
      { result: { text: 'Without a profile' } },
      { paths: [{ path: '/d' }] },
      { messages: ['Moves from profile web to profile db.'] },
    ],
  });
});

test('warns instead of suggesting a command if a node moves to a helper without dry runs', () => {
  const text = render([{ result: CHANGED }, { result: UNKNOWN, previousProfile: 'web' }]);
  expect(text).toContain('1 node can lose all files and certificates');
  expect(text).not.toContain('slipway update');
});

test.each([
  ['has already failed on n0', { result: CHANGED, selected: true, repeatsFailure: true }],
  ['has no result yet on n0', { result: UNKNOWN, selected: true, reason: 'UPDATE_UNCONFIRMED' }],
  ['would fail on n0', { result: FAILED, selected: true }],
])('does not advise a change that %s, also in the dashboard', (warning, node) => {
  const nodes = [
    { ...node, identity: 'n0' },
    { result: CHANGED, selected: true },
  ];
  expect(render(nodes)).toContain(warning);
  expect(render(nodes)).not.toContain('run: slipway update');
  expect(viewOf(nodes)).toMatchObject({ warning: expect.stringContaining(warning) });
});

test('says that a paused site must be resumed before the command', () => {
  const plan = PlanNodesResponse.create({
    nodes: [{ result: CHANGED, selected: true }],
    updatesEnabled: true,
  });
  const lines = planLines(plan, { full: false, selection: ['--all'], isPaused: true }, plainView);
  expect(lines.slice(-2).join()).toMatch(/slipway update --all.*"slipway resume"/);
});

test('gives no verdict or advice while the edited profiles are invalid, also in the dashboard', () => {
  const nodes = [{ result: CHANGED, selected: true }];
  const plan = PlanNodesResponse.create({ nodes, profilesProblem: 'line 3: a typo', updatesEnabled: true });
  const text = planLines(plan, { full: false, selection: ['--all'] }, plainView).join('\n');
  expect(text).toContain('line 3: a typo');
  expect(text).not.toMatch(/would change|slipway update/);
  expect(viewOf(nodes, 'line 3: a typo')).toMatchObject({
    obstacle: expect.stringContaining('line 3: a typo'),
    selected: 0,
    totals: [],
    groups: [],
  });
});

test('spells the revision in its short form', () => {
  const plan = PlanNodesResponse.create({
    nodes: [{ result: UNCHANGED }],
    revision: '6dec1abe69b46091-9f031498',
  });
  expect(planLines(plan, { full: false, selection: [] }, plainView)).toContain(
    'Planned 1 node at revision 6dec1abe: 1 unchanged.',
  );
});

test.each([
  { result: CHANGED, repeatsFailure: true },
  { result: FAILED, selected: true },
])('advises apply for %j only if the site publishes', (node) => {
  const plan = PlanNodesResponse.create({ nodes: [node], updatesEnabled: true });
  const advice = (isPublishing: boolean) =>
    planLines(plan, { full: false, selection: [], isPublishing }, plainView).at(-1);
  expect(advice(true)).toContain('"slipway apply"');
  expect(advice(false)).not.toContain('slipway apply');
});

test('names no helper for a node that loses its profile and is deferred', () => {
  expect(render([{ result: PlanResult.DEFERRED, previousProfile: 'web' }])).toContain(
    'Moves from profile web to no profile.',
  );
});

test('warns once about the dialled nodes of all groups, and not about those that call home', () => {
  const node = (path: string, mayBlockPort?: true) => ({
    result: CHANGED,
    changed: [path],
    effects: PlanEffects.create({ rulesKnown: true, services: ['firewall'], mayBlockPort }),
  });
  const text = render([node('/a', true), node('/a'), node('/b', true)]).replaceAll('\n', ' ');
  expect(text.match(/Warning: .*?call_home/g)).toEqual([expect.stringContaining('2 dialled nodes (n0, n2)')]);
  expect(text).toMatch(/To apply the changes, run: .*$/);
  expect(viewOf([node('/a', true)])).toMatchObject({ warning: expect.stringContaining('1 dialled node') });
  expect(render([node('/a')])).not.toContain('dialled');
  expect(viewOf([node('/a')])).toMatchObject({ warning: '' });
});
