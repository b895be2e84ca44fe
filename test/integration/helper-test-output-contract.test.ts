import { expect, test } from 'vitest';
import { helperLines } from '../../cli/commands/helper/lines.js';
import { toTestHelperResponse } from '../../services/provisioner/api/test-helper.js';
import { helperReply } from '../support/fakes/fake-helper.js';
import { plainView } from '../support/views.js';

test('lists files without their content', () => {
  const reply = helperReply({
    directories: [{ path: '/srv', mode: 0o750, owner: '', group: '' }],
    files: [
      { path: '/etc/key', content: Buffer.from('SECRET'), mode: 0o600, owner: 'root', group: '33' },
      { path: 'motd', content: Buffer.from('x'), mode: undefined, owner: '', group: '' },
    ],
  });
  const response = toTestHelperResponse({
    outcome: 'PROVISIONED',
    reason: '',
    message: '',
    inputJson: '{}',
    helperRun: { verdict: { kind: 'REPLY', reply, text: '' }, exitCode: 0, stderr: '', durationMs: 1 },
    reply,
    serverClaimsJson: '',
    currentVersion: '',
    warnings: [],
  });
  expect(response.reply?.files?.items).toEqual([
    { path: '/etc/key', size: 6, mode: '0600', owner: 'root', group: '33' },
    { path: 'motd', size: 1, mode: '', owner: '', group: '' },
  ]);
  expect(helperLines(response, plainView).join('\n')).toMatch(
    /directories +\/srv \(mode 0750\)\n *files +\/etc\/key \(6 bytes, mode 0600, owner root, group 33\)\n +motd \(1 byte\)/,
  );
});
