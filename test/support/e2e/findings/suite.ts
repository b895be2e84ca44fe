// Produces each finding on a real site, checks it in every view, follows its advice, and checks that it ends.

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { findingCodes } from '../../../../services/provisioner/diagnosis/rules.js';
import type { FindingCase } from './case.js';
import { cases } from './cases.js';
import { defineScenarios } from './scenarios.js';
import { Scene, SceneNode, type Store } from './scene.js';
import { expectInEveryView } from './views.js';

const polling = { timeout: 120_000, interval: 500 };

export function describeFindings(createStore: () => Promise<Store>, isPublishing = false): void {
  let scene: Scene;
  let hasFailed = false;

  beforeAll(async () => {
    scene = await Scene.start(await createStore(), isPublishing);
  });

  afterAll(() => scene?.close(hasFailed));

  const define = (each: FindingCase) =>
    test(`${each.code} is in every view, and ends ${each.ends}`, async ({ onTestFailed, onTestFinished }) => {
      const node = new SceneNode(scene, `n${cases.indexOf(each)}.example.net`);
      onTestFailed(() => {
        hasFailed = true;
      });
      onTestFinished(() => node.remove());
      await check(scene, node, each);
    });

  test('the table has a case for every finding', () => {
    expect(new Set(cases.map(({ code }) => code))).toEqual(new Set(findingCodes));
  });

  // "apply" would also update the nodes of concurrent cases.
  if (isPublishing) {
    cases.forEach(define);
    return;
  }

  describe('of one node among others', { concurrent: true }, () => {
    cases.filter(({ isExclusive }) => !isExclusive).forEach(define);
    describe('in a scenario', { tags: 'extended' }, () => defineScenarios(() => scene));
  });

  describe('that need the whole site', { tags: 'extended' }, () => {
    cases.filter(({ isExclusive }) => isExclusive).forEach(define);
  });
}

async function check(scene: Scene, node: SceneNode, each: FindingCase): Promise<void> {
  const { code, cause, repair, commands = [], result = 'WELL' } = each;
  await cause(node, scene);
  const advice = await vi.waitFor(() => expectInEveryView(scene, node.identity, code), polling);
  expect(advice).not.toMatch(scene.isPublishing ? /helper|its port/ : /helper|its port|slipway apply/);
  node.isBeingRepaired = true;
  await repair?.(node, scene);
  if (node.hasUnpublishedEdit) {
    expect(advice).toContain('"slipway apply"');
    const applied = await scene.site.cli('apply', scene.site.path('profiles.yaml'), '--yes');
    expect(applied.code, applied.out + applied.err).toBe(each.failsApply ? 1 : 0);
  }
  for (const start of commands) {
    const command = new RegExp(`"slipway (${start}\\b[^"]*)"`).exec(advice)?.[1];
    expect(command, `"slipway ${start}" in: ${advice}`).toBeDefined();
    await follow(scene, node, String(command));
  }
  await each.finish?.(node, scene);
  // "apply" also updates the node.
  const health = node.hasUnpublishedEdit && result === 'OUTDATED' ? 'WELL' : result;
  await vi.waitFor(async () => {
    const record = await scene.site.record(node.identity);
    const codes = record?.findings.map((finding) => finding.code) ?? [];
    expect(codes).not.toContain(code);
    expect(record?.health ?? 'GONE', codes.join()).toBe(health);
  }, polling);
}

/** Runs a command from the advice. The automatic retry can overtake "provision", which is then rightly refused. */
async function follow({ site }: Scene, { identity }: SceneNode, command: string): Promise<void> {
  const { code, out, err } = await site.cli(...command.split(' '));
  if (code !== 0 && command.startsWith('provision '))
    expect(['RUNNING', 'AWAITING_CONFIRMATION', 'CONFIRMED'], err).toContain(
      (await site.record(identity))?.state,
    );
  else expect(code, out + err).toBe(0);
}
