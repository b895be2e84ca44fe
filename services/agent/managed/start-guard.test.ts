import { EventEmitter } from 'node:events';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import type { Clock } from '../../../shared/async/clock.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { CopiedDiskError } from '../copied-disk-error.ts';
import { ManagedNode, type ManagedNodeOptions } from './managed-node.ts';
import { guardExit, guardStart } from './start-guard.ts';
import { Versions, versionAt } from './versions.ts';

function install(prefix: string, version: string): string {
  for (const folder of ['bin', 'lib/slipway-agent']) mkdirSync(join(prefix, folder), { recursive: true });
  writeFileSync(join(prefix, 'bin/slipway-agent'), '');
  writeFileSync(join(prefix, 'lib/slipway-agent/package.json'), JSON.stringify({ version }));
  return prefix;
}

/** Guards a downloaded version that has just become the current one. */
function open(packaged = '1.0.0') {
  const system = new Versions(install(temporaryDirectory(), packaged));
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
  const upgraded = new Versions(switchTo('1.1.0'));
  const onProven = vi.fn();
  guardStart(upgraded, progress, clock, onProven);
  const pollAt = (minutes: number, current?: object) => {
    [now, progress.current] = [minutes * 60_000, current];
    poll();
  };
  return { pollAt, switchTo, system, upgraded, onProven };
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

test('announces once that a version is proven, after a minute', () => {
  const { pollAt, upgraded, onProven } = open();
  pollAt(0.9, {});
  expect(upgraded.isUnproven).toBe(true);
  pollAt(1, {});
  pollAt(2, {});
  expect(upgraded.isUnproven).toBe(false);
  expect(onProven).toHaveBeenCalledOnce();
});

const fullDisk = new Error('cannot write', {
  cause: Object.assign(new Error('ENOSPC'), { syscall: 'write' }),
});

test.each([
  { end: 'a failed start', isProven: true, code: 1, failsToStart: true, runs: '1.1.0' },
  { end: 'a kill', isProven: true, runs: '1.1.0' },
  { end: 'invalid settings', isProven: true, code: 2, runs: '1.1.0' },
  { end: 'a failed system call', isProven: true, code: 1, error: fullDisk, runs: '1.1.0' },
  { end: 'a crash after an hour', isProven: true, code: 1, uptime: 3_600, runs: '1.1.0' },
  { end: 'a crash', isProven: true, code: 1, error: new TypeError('bug'), runs: '1.0.0' },
  { end: 'a failed start', isProven: false, code: 1, failsToStart: true, runs: '1.0.0' },
  { end: 'a kill', isProven: false, runs: '1.0.0' },
  { end: 'a crash', isProven: true, code: 1, error: new TypeError('bug'), packaged: '0.6.0', runs: '1.1.0' },
  { end: 'a crash', isProven: false, code: 1, error: new TypeError('bug'), packaged: '0.6.0', runs: '0.6.0' },
])(
  'the launcher runs $runs after $end five times in a row (proven: $isProven)',
  ({ isProven, code, error, failsToStart, uptime = 1, packaged, runs }) => {
    const { pollAt, system, upgraded } = open(packaged);
    if (isProven) pollAt(1, {});
    for (let start = 0; start < 5; start++) {
      system.countStart();
      expect(versionAt(system.selected)).toBe('1.1.0');
      const process = Object.assign(new EventEmitter(), { uptime: () => uptime });
      const onLocalFault = guardExit(upgraded, process as NodeJS.Process);
      if (failsToStart) onLocalFault();
      if (error) process.emit('uncaughtExceptionMonitor', error);
      if (code) process.emit('exit', code);
    }
    system.countStart();
    expect(versionAt(system.selected)).toBe(runs);
  },
);

test.each([
  { packaged: '0.6.0', runs: '1.1.0' },
  { packaged: '0.7.0', runs: '0.7.0' },
])(
  'with a package of $packaged, the launcher runs $runs if an activation is followed by failed starts',
  ({ packaged, runs }) => {
    const { system, upgraded } = open(packaged);
    const config = { discovery: [], state_dir: temporaryDirectory() };
    const node = new ManagedNode({ config, versions: upgraded } as unknown as ManagedNodeOptions);
    for (let start = 1; start <= 5; start++) system.countStart();
    node.preventUnsafeFallback();
    // A clean stop clears the count. The later starts end before any of the agent's code runs.
    upgraded.clearStarts();
    for (let start = 1; start <= 10; start++) system.countStart();
    expect(versionAt(system.selected)).toBe(runs);
  },
);

test('with a package that is too old, the next upgrade can fall back, but only once', () => {
  const { pollAt, switchTo, system, upgraded } = open('0.6.0');
  pollAt(1, {});
  switchTo('1.2.0');
  pollAt(2, {});
  for (let start = 1; start <= 6; start++) system.countStart();
  expect(versionAt(system.selected)).toBe('1.1.0');
  guardExit(upgraded, new EventEmitter() as NodeJS.Process);
  for (let start = 1; start <= 6; start++) system.countStart();
  expect(versionAt(system.selected)).toBe('1.1.0');
});

test('stops the count although a full disk has left its file empty', () => {
  const { system, upgraded } = open('0.6.0');
  writeFileSync(join(system.directory, 'starts'), '');
  upgraded.markStable();
  for (let start = 1; start <= 6; start++) system.countStart();
  expect(versionAt(system.selected)).toBe('1.1.0');
});

test('a proven version can fall back again once the package is supported', () => {
  const { pollAt, system } = open('0.6.0');
  pollAt(1, {});
  install(system.system, '1.0.0');
  pollAt(2, {});
  for (let start = 1; start <= 6; start++) system.countStart();
  expect(versionAt(system.selected)).toBe('1.0.0');
});

test('neither restarts nor abandons an unproven version that refuses a copied disk', () => {
  const { system, upgraded } = open();
  const error = new CopiedDiskError({
    of: 'web-1' as Identity,
    changed: ['MACHINE_ID', 'HOST_NAME'],
    acceptMachine: 'machine-0123456789ab',
  });
  for (let start = 0; start < 5; start++) {
    system.countStart();
    const process = Object.assign(new EventEmitter(), { uptime: () => 1, exitCode: 2 });
    guardExit(upgraded, process as NodeJS.Process)(error);
    process.emit('exit', 2);
    expect(process.exitCode).toBe(2);
  }
  expect(versionAt(system.selected)).toBe('1.1.0');
});

test('keeps only the versions that may run', () => {
  const { switchTo, system } = open();
  const stored = () => readdirSync(system.directory).filter((name) => name.endsWith('-hash'));
  switchTo('1.2.0');
  switchTo('1.3.0');
  system.prune();
  expect(stored()).toEqual(['1.2.0-hash', '1.3.0-hash']);
  for (let start = 0; start < 6; start++) system.countStart();
  expect(system.takeAbandoned()).toBe('1.3.0');
  expect(stored()).toEqual(['1.2.0-hash']);
  install(system.system, '2.0.0');
  system.prune();
  expect(stored()).toEqual([]);
});
