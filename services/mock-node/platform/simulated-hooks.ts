// Follows the real agent's plan for the services of an activation, without running a command.

import { posix } from 'node:path';
import type { Change, FileChange, Service } from '../../../shared/agent/services/change.ts';
import { planSteps } from '../../../shared/agent/services/plan.ts';
import { runPlan, type StepRunner } from '../../../shared/agent/services/run-plan.ts';
import type { Plan, StepRecord } from '../../../shared/agent/services/step.ts';
import type { ManagedSettings } from '../../../shared/agent/state/managed-settings.ts';
import type { ManifestFile } from '../../../shared/agent/state/node-state.ts';
import { isWithin } from '../../../shared/model/file-rules.ts';
import { nodeHooksName } from '../../../shared/model/installation.ts';
import { helperFilesFolder, isHelperFile } from './helper-files.ts';

export interface Content {
  readonly files: readonly ManifestFile[];
  readonly managed: ManagedSettings | undefined;
}

/**
 * Returns the hooks that a real node would run, such as `services.nginx.activate`, in order.
 *
 * @param fails true to fail the first hook that can fail an activation, and to include those of the rollback
 */
export async function simulateHooks(before: Content, after: Content, fails: boolean): Promise<string[]> {
  const change = changeOf(before, after);
  let started: readonly StepRecord[] = [];
  const hooks = await run(planSteps(change), fails, (records) => {
    started = records;
  });
  if (!fails) return hooks;
  const rollback = planSteps(change, { started, hasRebooted: false, changedUnits: [], canProbe: false });
  return [...hooks, ...(await run(rollback, false, () => {}))];
}

async function run(plan: Plan, fails: boolean, save: (records: StepRecord[]) => void): Promise<string[]> {
  const perform: StepRunner['run'] = async ({ action }) => ({
    outcome: fails && action !== 'STOP' ? 'FAILED' : 'SUCCEEDED',
  });
  const runner = { prepare: () => {}, run: perform, check: perform, probe: async () => true };
  const results = await runPlan(plan, runner, { records: [], save });
  return results.map(({ service, hook }) => `services.${service.name}.${hook}`);
}

/** A mock node has no files of its own, so a directory without a delivered file is vacant. */
function changeOf(before: Content, after: Content): Change {
  const old = byPath(before.files);
  const next = byPath(after.files);
  const files = [...new Set([...old.keys(), ...next.keys()])].map(
    (path): FileChange => ({
      path,
      existed: old.has(path),
      wasDelivered: old.has(path),
      isDelivered: next.has(path),
      isChanged: old.get(path) !== next.get(path),
    }),
  );
  const services = servicesOf(after.managed);
  return {
    node: { name: nodeHooksName, paths: [], commands: {} },
    hasActivated: old.size > 0,
    before: servicesOf(before.managed),
    after: services,
    files,
    vacantPaths: services
      .flatMap(({ paths }) => paths)
      .filter((directory) => ![...old.keys()].some((path) => isWithin(path, directory))),
    retried: [],
  };
}

/** Returns each file's content and mode by its path on the simulated machine. */
function byPath(files: readonly ManifestFile[]): Map<string, string> {
  return new Map(
    files.map((file) => [
      isHelperFile(file) ? file.path.slice(helperFilesFolder.length) : `/${file.path}`,
      `${file.sha256} ${file.mode}`,
    ]),
  );
}

function servicesOf(managed: ManagedSettings | undefined): Service[] {
  return Object.entries(managed?.services ?? {}).map(([name, { paths, ...commands }]) => ({
    name,
    paths: paths.map((path) => posix.resolve(path)),
    commands,
  }));
}
