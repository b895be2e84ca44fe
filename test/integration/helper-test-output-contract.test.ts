import { expect, test } from 'vitest';
import { helperLines } from '../../cli/commands/helper/lines.ts';
import { toTestHelperResponse } from '../../services/provisioner/api/test-helper.ts';
import type { HelperReply } from '../../services/provisioner/model/helper.ts';
import type { DryRun } from '../../services/provisioner/operator/dry-run/dry-run.ts';
import { TestHelperResponse } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { helperReply } from '../support/fakes/fake-helper.ts';
import { noon, plainView } from '../support/views.ts';

function provisioned(reply: HelperReply): DryRun {
  return {
    outcome: 'PROVISIONED',
    reason: '',
    message: '',
    inputJson: '{}',
    helperRun: { verdict: { kind: 'REPLY', reply, text: '' }, exitCode: 0, stderr: '', durationMs: 1 },
    reply,
    serverClaimsJson: '',
    currentVersion: '',
    warnings: [],
  };
}

test('lists files without their content', () => {
  const reply = helperReply({
    directories: [{ path: '/srv', mode: 0o750, owner: '', group: '' }],
    files: [
      { path: '/etc/key', content: Buffer.from('SECRET'), mode: 0o600, owner: 'root', group: '33' },
      { path: 'motd', content: Buffer.from('x'), mode: undefined, owner: '', group: '' },
    ],
  });
  const response = toTestHelperResponse(provisioned(reply));
  expect(response.reply?.files?.items).toEqual([
    { path: '/etc/key', size: 6, mode: '0600', owner: 'root', group: '33' },
    { path: 'motd', size: 1, mode: '', owner: '', group: '' },
  ]);
  expect(helperLines(response, plainView).join('\n')).toMatch(
    /directories +\/srv \(mode 0750\)\n *files +\/etc\/key \(6 bytes, mode 0600, owner root, group 33\)\n +motd \(1 byte\)/,
  );
});

const inTwoDays = noon / 1_000 + 2 * 86_400;

test.each([
  [{ exp: inTwoDays }, 'in 2 d, at 2030-01-03 12:00:00'],
  [{ exp: inTwoDays, issexp: inTwoDays + 1 }, 'in 2 d, at 2030-01-03 12:00:00'],
  [{ exp: inTwoDays, issexp: inTwoDays }, 'in 2 d, at 2030-01-03 12:00:00, when jwt_signing_token expires'],
  [
    { exp: Number.MAX_SAFE_INTEGER },
    'after the year 9999; server_claims.exp is in seconds, not milliseconds',
  ],
])('says when a token with %j would expire', (claims, expiry) => {
  const response = TestHelperResponse.create({ serverClaimsJson: JSON.stringify(claims) });
  expect(helperLines(response, plainView)).toContain(`token expires  ${expiry}`);
});

test.each([true, false])('explains an exp in seconds from now only if there is one: %s', (expIsRelative) => {
  const response = toTestHelperResponse({
    ...provisioned(helperReply({})),
    serverClaimsJson: JSON.stringify({ exp: inTwoDays }),
    expIsRelative,
  });
  const output = helperLines(response, plainView).join('\n');
  expect(/read as seconds from now\. Choria/.test(output)).toBe(expIsRelative);
});
