// Reads a node's diagnosis from every view, and checks that they agree.

import { expect } from 'vitest';
import type { Overview } from '../../../../cli/ui/protocol.ts';
import { type FindingCode, rules } from '../../../../services/provisioner/monitoring/diagnosis/rules.ts';
import { collect } from '../node-keys/site.ts';
import type { Scene } from './scene.ts';

/**
 * Checks that each view shows the finding, and returns its advice as `slipway why` prints it.
 *
 * @throws if a view disagrees, which also happens while nodes change
 */
export async function expectInEveryView(scene: Scene, identity: string, code: FindingCode): Promise<string> {
  const { site } = scene;
  const record = await site.record(identity);
  const finding = record?.findings.find((each) => each.code === code);
  expect(record?.findings.map((each) => each.code)).toContain(code);
  const health = String(record?.health).toLowerCase();
  const codes = [...new Set(record?.findings.map((each) => each.code))];
  const names = (await collect(site.client.nodes({ findings: [code] }))).map((each) => each.identity);
  expect(names).toContain(identity);

  const why = await site.run('why', identity);
  expect(why).toMatch(new RegExp(`^${identity} is ${health}\\. `));
  expect(why).toContain(`What to do: ${record?.findings[0]?.advice}`);
  expect(why.match(/What to do/g)).toHaveLength(1);
  expect(why).not.toContain(code);
  const verbose = await site.run('why', identity, '--verbose');
  expect(verbose).toContain(code);
  expect(verbose).toContain(`What to do: ${finding?.advice}`);

  const fleet = await site.run('fleet', '--finding', code, '--health', health, '--verbose');
  expect(fleet).toMatch(new RegExp(`${identity} ${health} [^A-Z]*${codes.join(',')}`));

  const status = await site.run('status', '--verbose');
  expect(status).toMatch(new RegExp(` ${names.length} nodes? ${rules[code].title} \\(${code}\\)`));
  if (finding?.severity !== 'INFO') expect(status).toMatch(/^Site \S+ needs attention/);

  if (record?.state === 'CONFIRMED') await expectInPlan(scene, identity, code);

  const metrics = await (await fetch(`http://127.0.0.1:${site.ports.monitor}/metrics`)).text();
  expect(metrics).toMatch(new RegExp(`nodes_with_finding\\{code="${code}".*\\} ${names.length}\n`));

  const list = await fromDashboard(scene, `nodes?finding=${code}`);
  expect(list.total).toBe(names.length);
  expect(list.rows.find((row: { identity: string }) => row.identity === identity)).toMatchObject({
    health: { key: health },
    detail: expect.stringContaining(String(record?.findings[0]?.cause.slice(1))),
  });
  const page = await fromDashboard(scene, `node?id=${identity}`);
  expect(page.explanation.verdict).toBe(`${identity} is ${health}.`);
  expect(JSON.stringify(page.states)).toContain(JSON.stringify(finding?.advice).slice(1, -1));
  const overview = await overviewOf(scene);
  expect(overview.health?.findings.map(([each]) => each)).toContain(code);
  expect(overview.health?.counts.find(({ key }) => key === health)?.count).toBeGreaterThan(0);

  return String(finding?.advice);
}

/** A plan shows a finding either as its own result, or beside it. */
async function expectInPlan({ site }: Scene, identity: string, code: FindingCode): Promise<void> {
  const [plan] = await collect(site.client.plan({ identities: [identity] }));
  const { isPlanResult, severity } = rules[code];
  if (!isPlanResult) expect(plan?.findings.map((each) => each.code)).toContain(code);
  if (code === 'UPDATE_UNCONFIRMED' || code === 'UPDATE_UNANSWERED') expect(plan?.reason).toBe(code);
  if (severity === 'INFO') return;
  const text = await site.run('plan', identity);
  const isUnknown = (await site.record(identity))?.installation?.condition === 'UNKNOWN';
  if (isPlanResult || isUnknown) expect(text).not.toContain(': 1 unchanged.');
  if (!isPlanResult) expect(text).toContain(`1 node with ${code}`);
}

async function fromDashboard({ dashboard }: Scene, path: string) {
  return JSON.parse(await (await fetch(`${dashboard.url}api/${path}`)).text());
}

/** Returns the first overview in the page's event stream. */
async function overviewOf({ dashboard }: Scene): Promise<Overview> {
  const { body } = await fetch(`${dashboard.url}api/live`);
  let text = '';
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk;
    const message = /^data: (\{"kind":"overview".*)\n/m.exec(text)?.[1];
    if (message !== undefined) return JSON.parse(message).overview;
  }
  throw new Error('the stream has no overview');
}
