import { expect, test } from 'vitest';
import { PendingMachine } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { commandsFor } from '../../connection/options.ts';
import type { View } from '../../presentation/text/view.ts';
import type { Differences } from './differences.ts';
import { type RestoredSite, restoreReport } from './restore-report.ts';

const none = { count: 0, names: [] };
const same: Differences = { joined: [], newer: none, secrets: [], notSeen: none, isComplete: true };
const closed: RestoredSite = { isClosed: true, isPublishing: true, needsApply: true };

function report(differences: Partial<Differences>, site: Partial<RestoredSite> = {}, options = {}): string {
  const view = { columns: 80 } as View;
  return restoreReport(
    { ...same, ...differences },
    { ...closed, ...site },
    commandsFor({ timeout: 0, ...options }),
    view,
  );
}

function commandsIn(text: string): string[] {
  return text.match(/(?<=^ {2})slipway .*/gm) ?? [];
}

test('lists the steps that no node reveals first, and then a command for each difference', () => {
  const joined = [PendingMachine.create({ refusal: { identity: 'web-3', nodeKey: 'SHA256:abc' } })];
  const text = report({
    joined,
    newer: { count: 25, names: ['db-1', 'db-2'] },
    secrets: ['password'],
    notSeen: { count: 1, names: ['web-2'] },
  });
  expect(commandsIn(text)).toEqual([
    'slipway token revoke TOKEN',
    'slipway operator revoke NAME',
    'slipway identity retire NAME',
    'slipway secret set NAME',
    'slipway apply',
    'slipway identity approve web-3 SHA256:abc',
    'slipway update db-1 db-2',
    'slipway fleet --finding CONTENT_UNKNOWN',
  ]);
  expect(text).toMatch(/23 more.*password.*Not heard from yet: web-2/s);
  expect(Math.max(...text.split('\n').map(({ length }) => length))).toBeLessThanOrEqual(80);
});

test('lists only the remaining differences of an open site, with commands for the same context', () => {
  const text = report({ newer: { count: 1, names: ['db-1'] } }, { isClosed: false }, { context: 'east' });
  expect(commandsIn(text)).toEqual(['slipway update db-1 --context east']);
});

test('says that no node differs only if every service has answered', () => {
  expect(report({})).toContain('none differs');
  expect(report({ isComplete: false })).not.toContain('none differs');
});

test("keeps a machine's name from acting on the shell or the terminal", () => {
  const joined = [PendingMachine.create({ refusal: { identity: 'a; rm \u001b[2J', nodeKey: 'SHA256:abc' } })];
  const [command = ''] = commandsIn(report({ joined }, { isClosed: false }));
  expect(command).toMatch(/^slipway identity approve 'a; rm .*' SHA256:abc$/);
  expect(command).not.toContain('\u001b');
});
