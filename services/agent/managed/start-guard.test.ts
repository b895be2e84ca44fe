import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Clock } from '../../../shared/async/clock.js';
import { temporaryDirectory } from '../../../test/support/temporary-directory.js';
import { guardStart } from './start-guard.js';
import { Versions } from './versions.js';

function install(prefix: string, version: string): string {
  for (const folder of ['bin', 'lib/slipway-agent']) mkdirSync(join(prefix, folder), { recursive: true });
  writeFileSync(join(prefix, 'bin/slipway-agent'), '');
  writeFileSync(join(prefix, 'lib/slipway-agent/package.json'), JSON.stringify({ version }));
  return prefix;
}

/** Guards a downloaded version that has just become the current one. */
function open() {
  const system = new Versions(install(temporaryDirectory(), '1.0.0'));
  const switchTo = (version: string) => {
    const prefix = install(system.prefixFor(version, 'hash'), version);
    system.stage(prefix);
    system.commit();
    return prefix;
  };
  const progress: { current: unknown; startError: undefined } = { current: undefined, startError: undefined };
  let [now, poll] = [0, () => {}];
  const clock: Clock = {
    now: () => now,
    monotonic: () => now,
    setTimer: (_ms, run) => {
      poll = run;
      return { cancel: () => {} };
    },
  };
  guardStart(new Versions(switchTo('1.1.0')), progress, clock);
  const pollAt = (minutes: number, current?: object) => {
    [now, progress.current] = [minutes * 60_000, current];
    poll();
  };
  return { pollAt, switchTo };
}

test('crashes a new version that does not boot', () => {
  expect(() => open().pollAt(11)).toThrow('has not booted');
});

test('leaves a version alone during a long activation, also one that switches to its successor', () => {
  const { pollAt, switchTo } = open();
  pollAt(0.1, {});
  expect(() => pollAt(11)).not.toThrow();
  switchTo('1.2.0');
  expect(() => pollAt(12)).not.toThrow();
});
