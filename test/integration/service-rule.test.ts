// Tests the rule for services as an invariant of the real activation: each service runs with the files that are on disk,
// or is stopped if the profile has dropped it, or else the node reports it. FC_RUNS and FC_SEED select other cases.

import { execFileSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';
import { readState } from '../../services/agent/control/state-dir.ts';
import { nextStepOf } from '../../services/agent/platform/interrupted.ts';
import { readJournal } from '../../services/agent/platform/journal.ts';
import { LinuxPlatform } from '../../services/agent/platform/linux-platform.ts';
import { simulateHooks } from '../../services/mock-node/platform/simulated-hooks.ts';
import * as invariants from '../support/services/invariants.ts';
import { ModelMachine } from '../support/services/model-machine.ts';
import { edit, type Profile, type Round, type Scenario, scenarios } from '../support/services/scenarios.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const kernel = vi.hoisted(() => ({ onChange: () => {}, bootId: 'boot' }));

vi.mock('node:fs', async (importOriginal) => {
  const fs = await importOriginal<Record<string, (...args: unknown[]) => unknown>>();
  const observed = ['renameSync', 'rmSync', 'unlinkSync'].map((name) => [
    name,
    (...args: unknown[]) => {
      kernel.onChange();
      return fs[name]?.(...args);
    },
  ]);
  return {
    ...fs,
    ...Object.fromEntries(observed),
    readFileSync: (path: unknown, ...rest: unknown[]) =>
      path === '/proc/sys/kernel/random/boot_id' ? kernel.bootId : fs.readFileSync?.(path, ...rest),
  };
});

// Copying a file's ACL and collecting the facts start processes, which would take most of the test's time.
vi.mock('../../shared/files/metadata.ts', async (importOriginal) => ({
  ...(await importOriginal<object>()),
  copyMetadata: () => ({ hasSameAcl: true }),
}));

// The model's power cut loses no data, so it needs no disk.
vi.stubEnv('TMPDIR', '/dev/shm');

const runs = Number(process.env.FC_RUNS ?? 20);
const seed = Number(process.env.FC_SEED ?? 1);
const timeout = 180_000 + runs * 10_000;

async function playAndCheck(step: invariants.Step): Promise<void> {
  const uninterrupted = await step.machine.update(step.attempted, step.round);
  invariants.expectServicesToMatchFiles(step);
  invariants.expectNoFalseAlarm(step);
  invariants.expectProblemsToPersist(step);
  invariants.expectConnection(step);
  invariants.expectChecksLast(step);
  invariants.expectEachHookOnce(step, uninterrupted);
  await invariants.expectFailureToBeReported(step);
}

/** @param playLast replaces the last round */
async function play({ daemons, rounds }: Scenario, playLast = playAndCheck): Promise<void> {
  const machine = new ModelMachine(daemons, kernel);
  let before: Profile = [];
  try {
    await machine.enrol();
    for (const [index, round] of rounds.entries()) {
      const attempted = edit(before, round, daemons);
      const wasCurrent = machine.daemons.map(({ isCurrent }) => isCurrent);
      const step = { machine, round, before, attempted, wasCurrent, earlierProblems: machine.problems };
      await (index === rounds.length - 1 ? playLast : playAndCheck)(step);
      // A node that stays cut off receives no further update.
      if (machine.isBlocked) return;
      if (machine.hasNewFiles) before = attempted;
    }
  } finally {
    await machine.end();
  }
}

test('each service matches the files on disk, or the node reports it', { timeout }, async () => {
  await fc.assert(
    fc.property(scenarios, (scenario) => play(scenario)),
    { numRuns: 5 * runs, seed },
  );
});

test('a mock node lists the hooks that the agent runs on a machine without files of its own', async () => {
  const contentOf = (machine: ModelMachine, profile: Profile) => {
    const { files = [], managedJson = '' } = machine.configurationOf(profile);
    return {
      files: files.map(({ path, content }) => ({
        path: `helper-files${path}`,
        sha256: String(content),
        mode: 0,
      })),
      managed: JSON.parse(managedJson),
    };
  };
  const compare = async ({ machine, before, attempted, round }: invariants.Step) => {
    const calls = await machine.update(attempted, round);
    const listed = await simulateHooks(contentOf(machine, before), contentOf(machine, attempted), false);
    const ran = calls.filter(({ hasNewFiles }) => hasNewFiles).map(({ daemon, hook }) => `${daemon}.${hook}`);
    // A bad file ends the real activation early.
    const expected = machine.hasNewFiles ? listed : listed.slice(0, ran.length);
    expect(ran).toEqual(expected.map((hook) => hook.replace(/^services\.[ab]/, '')));
  };
  const property = fc.property(scenarios, ({ daemons, rounds }) => {
    const calm = rounds.slice(0, 3).map(({ edits }) => ({
      edits,
      fault: undefined,
      dependency: undefined,
      outage: undefined,
      crash: undefined,
    }));
    return play({ daemons: daemons.map((each) => ({ ...each, installed: 'NO' })), rounds: calm }, compare);
  });
  await fc.assert(property, { numRuns: runs, seed });
});

/** Needs the git history. */
describe('the agent changes in the middle of an activation', { timeout }, () => {
  const lastWithoutPlan = '4fc358ac';

  async function loadOlderPlatform(): Promise<typeof LinuxPlatform> {
    const root = temporaryDirectory();
    const paths = ['services/agent', 'shared', 'package.json'];
    const archive = execFileSync('git', ['archive', lastWithoutPlan, ...paths], { maxBuffer: 2 ** 28 });
    execFileSync('tar', ['-x', '-C', root], { input: archive });
    symlinkSync(join(projectRoot(), 'node_modules'), join(root, 'node_modules'));
    return (await import(join(root, 'services/agent/platform/linux-platform.ts'))).LinuxPlatform;
  }

  /** The agent is killed in the last round. */
  async function assertLastRound(playLast: (step: invariants.Step) => Promise<void>): Promise<void> {
    const property = fc.property(scenarios, fc.noBias(fc.nat(999)), ({ daemons, rounds }, at) => {
      const killed = (round: Round): Round => ({ ...round, crash: { kind: 'KILL', at } });
      const history = rounds.slice(0, 3).map((round) => ({ ...round, crash: undefined }));
      return play({ daemons, rounds: history }, (step) => playLast({ ...step, round: killed(step.round) }));
    });
    await fc.assert(property, { numRuns: 2 * runs, seed });
  }

  test('finishes or rolls back what 0.6.0 has begun', async () => {
    const older = await loadOlderPlatform();
    await assertLastRound(async (step) => {
      const { machine } = step;
      let isUnfinished = false;
      machine.Platform = older;
      await machine.update(step.attempted, step.round, async () => {
        const { transaction, restoring, undo_steps: undoSteps } = readJournal(machine.stateDir);
        const next =
          transaction && nextStepOf(transaction, await readState(machine.stateDir), machine.stateDir);
        // The faults of an activation that 0.6.0 has ended are its own.
        isUnfinished = (next ?? restoring ?? undoSteps ?? 'COMMIT') !== 'COMMIT';
        machine.Platform = LinuxPlatform;
      });
      invariants.expectNoRepeatedActivation(step);
      if (isUnfinished) invariants.expectServicesToMatchFiles(step);
    });
  });
});
