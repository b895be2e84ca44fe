import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { temporaryDirectory } from '../../../test/support/temporary-directory.ts';
import { trialRegistry, tryVersion } from './trial.ts';

const minute = 60_000;

/** The site is reachable while `outage` is undefined. */
function open() {
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const site: { outage?: string } = {};
  const probe = async () => site.outage;
  const stateDir = temporaryDirectory();
  mkdirSync(join(stateDir, 'state'));
  return { site, stateDir, probe, clock: new FakeClock(), signal: stop.signal };
}

/** Tries a version whose launcher is a shell script. The result is its failure, or "passed". */
function start(script: string, options: ReturnType<typeof open>): Promise<string> {
  const prefix = temporaryDirectory();
  mkdirSync(join(prefix, 'bin'));
  writeFileSync(join(prefix, 'bin/slipway-agent'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return tryVersion(prefix, { ...options, args: [], env: { PATH: process.env.PATH } }).then(
    () => 'passed',
    (error) => error.message,
  );
}

const pass = 'touch "$SLIPWAY_STATE_DIR/trial.passed"';

test.each([
  [pass, /^passed$/],
  ['exit 0', /^it exited with code 0/],
  [`${pass}; echo broken; exit 1`, /^it exited with code 1.*broken$/s],
  [`${pass}; kill -KILL $$`, /^it was killed by SIGKILL/],
])('a version that runs `%s` gives %s', async (script, result) => {
  expect(await start(script, open())).toMatch(result);
});

test('a version that hangs fails after a minute', async () => {
  const trial = open();
  const result = start('exec sleep 600', trial);
  await trial.clock.advance(minute);
  expect(await result).toMatch(/^it did not start and reach the site within 60 s/);
});

test('an outage of the site does not count towards that minute', async () => {
  const trial = open();
  const reached = join(temporaryDirectory(), 'reached');
  trial.site.outage = 'connection refused';
  const result = start(`until [ -e ${reached} ]; do sleep 0.01; done; ${pass}`, trial);
  await trial.clock.advance(9 * minute);
  delete trial.site.outage;
  await trial.clock.advance(minute - 1);
  writeFileSync(reached, '');
  expect(await result).toBe('passed');
});

test('an outage of more than ten minutes ends the trial, and is named as the cause', async () => {
  const trial = open();
  trial.site.outage = 'connection refused';
  const result = start('exec sleep 600', trial);
  await trial.clock.advance(11 * minute);
  expect(await result).toBe('the site was unreachable for 10 minutes: connection refused');
});

test('the new version outlasts an outage, and passes five seconds after it has reached the site', async () => {
  const trial = open();
  const onEnd = vi.fn();
  const hasPassed = () => existsSync(join(trial.stateDir, 'trial.passed'));
  trial.site.outage = 'connection refused';
  await trialRegistry(trial, silentLogger(), onEnd).report(undefined as never, trial.signal);
  await trial.clock.advance(9 * minute);
  delete trial.site.outage;
  await trial.clock.advance(4_999);
  expect(hasPassed()).toBe(false);
  expect(onEnd).not.toHaveBeenCalled();
  await trial.clock.advance(3_000);
  expect(hasPassed()).toBe(true);
  expect(onEnd).toHaveBeenCalledOnce();
});
