// Produces each finding on a real site, checks it in every view, follows its advice, and checks that it ends.

import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { FindingCase } from './case.ts';
import { cases } from './cases.ts';
import { Scene, SceneNode } from './scene.ts';
import { expectInEveryView } from './views.ts';

const polling = { timeout: 120_000, interval: 500 };

/** Starts one site for the enclosing file. Call the result inside a test. */
export function sharedScene({ isPublishing }: { readonly isPublishing: boolean }): () => Scene {
  let scene: Scene;
  beforeAll(async () => {
    scene = await Scene.start(isPublishing);
  });
  // biome-ignore lint/correctness/noEmptyPattern: vitest requires the first argument to be destructured.
  afterAll(({}, suite) => scene?.close(suite.tasks.some(({ result }) => result?.state === 'fail')));
  return () => scene;
}

/** Defines a test for each selected case. */
export function defineCases(currentScene: () => Scene, isSelected: (each: FindingCase) => boolean): void {
  for (const each of cases.filter(isSelected)) {
    test(`${each.code} is in every view, and ends ${each.ends}`, async ({ onTestFinished }) => {
      const node = new SceneNode(currentScene(), `n${cases.indexOf(each)}.example.net`);
      onTestFinished(() => node.remove());
      await check(currentScene(), node, each);
    });
  }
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
  const answer = command === 'identity open' ? ['--yes'] : [];
  const { code, out, err } = await site.cli(...command.split(' '), ...answer);
  if (code !== 0 && command.startsWith('provision '))
    expect(['RUNNING', 'AWAITING_CONFIRMATION', 'CONFIRMED'], err).toContain(
      (await site.record(identity))?.state,
    );
  else expect(code, out + err).toBe(0);
}
