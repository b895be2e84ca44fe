import { expect, test } from 'vitest';
import { RunningClone } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { NodePlan, PlanNodesResponse, PlanResult } from '../../shared/gen/slipway/provisioner/v1/plan.js';
import { plainView } from '../../test/support/views.js';
import { planView } from '../ui/views/plan.js';
import { planLines } from './lines.js';

const { CHANGED, UNCHANGED, FAILED, UNKNOWN } = PlanResult;

function render(nodes: Partial<NodePlan>[], { full = false, updatesEnabled = true } = {}): string {
  const named = nodes.map((node, index) => NodePlan.create({ identity: `n${index}`, ...node }));
  const plan = PlanNodesResponse.create({ nodes: named, revision: 'abc', updatesEnabled });
  return planLines(plan, { full, selection: ['--match', 'n*'] }, plainView).join('\n');
}

test('groups nodes by their changes and messages, and ends with the command', () => {
  const web = { result: CHANGED, changed: ['/etc/a'], profile: 'web' };
  const failed = { result: FAILED, reason: 'HELPER_EXIT', message: 'exit 1\nno \u001b[2Jroute' };
  const unknown = { result: UNKNOWN, reason: 'PLAN_TIMEOUT', message: 'late' };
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
  const edited = { result: UNCHANGED, modifiedPaths: ['/a\n'], modifiedCount: 3 };
  const nodes = [edited, { result: UNCHANGED, clone: RunningClone.create() }];
  expect(render(nodes)).toMatch(
    /^1 node modified locally:\n {2}edited +\/a\\u\{a\}\n.*2 more files.*ID --force\n +n0\n.*running clone.*n1\n.*1 modified locally, 1 unchanged.\nNothing would change without --force/s,
  );
  expect(render([{ ...edited, result: CHANGED }])).toContain('overwrites these local edits');
  const plan = { ...PlanNodesResponse.create({ nodes }), revisionChanged: false };
  expect(planView('', plan, new Date(), plainView)).toMatchObject({
    selected: 0,
    groups: [
      { result: { text: 'Modified locally' }, paths: { length: 2 } },
      { result: { text: 'Running clone' } },
    ],
  });
});
