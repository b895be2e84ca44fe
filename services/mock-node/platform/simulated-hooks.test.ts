import { expect, test } from 'vitest';
import { simulateHooks } from './simulated-hooks.ts';

const file = (path: string, sha256: string) => ({ path: `helper-files${path}`, sha256, mode: 0o644 });
const service = (path: string) => ({ paths: [path], activate: 'start', check: 'ask', deactivate: 'stop' });

test('an injected failure ends the activation at its first start, and the rollback follows', async () => {
  const before = { files: [file('/etc/old/f', '1')], managed: { services: { old: service('/etc/old') } } };
  const after = { files: [file('/etc/new/f', '1')], managed: { services: { new: service('/etc/new/') } } };
  expect(await simulateHooks(before, after, true)).toEqual([
    'services.old.deactivate',
    'services.new.activate',
    'services.new.deactivate',
    'services.old.activate',
    'services.old.check',
  ]);
});
