import { chownSync } from 'node:fs';
import { expect, test } from 'vitest';
import { manifestPath } from '../../../shared/agent/state/layout.ts';
import { LinuxAgentHarness } from '../../../test/support/harnesses/linux-agent-harness.ts';
import { resetCommand, statusCommand } from './commands.ts';

test.runIf(process.geteuid?.() === 0)("reset refuses to rewrite another user's state", async () => {
  const harness = new LinuxAgentHarness();
  await harness.provision({ files: [harness.file('a')] });
  const settings = { state_dir: harness.stateDir, tpm_tcti: `device:${harness.stateDir}/none` };
  chownSync(manifestPath(harness.stateDir), 12345, 12345);
  await expect(resetCommand(settings, () => {})).rejects.toThrow('12345');
  expect(JSON.parse(await statusCommand(settings, true, {}))).toMatchObject({ mode: 'configured' });
});
