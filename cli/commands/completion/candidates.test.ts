import { expect, test } from 'vitest';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';

test.each([
  ['con', ['context', 'config']],
  ['context ', ['add', 'import', 'use', 'list', 'remove']],
  ['context use ', ['prod']],
  ['help token v', ['view', 'verify']],
  ['help con', ['context', 'config', 'connection']],
  ['help connection ', []],
  ['help --a', ['--all']],
  ['help --all web', ['webhooks']],
  ['help --all token v', ['view', 'verify']],
  ['status --tls-c', ['--tls-cert', '--tls-ca']],
  ['events --f', ['--follow']],
  ['events --host events --si', ['--since']],
  ['events --type paused,run-', ['paused,run-started', 'paused,run-finished']],
  ['fleet --state=sh', ['--state=shut-down']],
  ['status --context ', ['prod']],
  ['--context ', ['prod']],
  ['--context prod sta', ['status']],
  ['completion ', ['bash', 'zsh', 'fish']],
  ['demo --no', ['--nodes', '--no-open']],
  ['agent st', ['status']],
  ['agent --config ', []],
  ['status --tls-ca ', []],
  ['bogus ', []],
])('completes "%s"', async (line, expected) => {
  const env = { HOME: testFolder() };
  await slipway(['context', 'add', 'prod', '--insecure'], { env });
  const { code, out } = await slipway(['__complete', ...line.split(' ')], { env });
  expect({ code, words: out.match(/^[^\t\n]+/gm) ?? [] }).toEqual({ code: 0, words: expected });
});
