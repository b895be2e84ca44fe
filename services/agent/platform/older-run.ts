// Reads the progress of the hooks from a journal that an agent of 0.6.0 or older has left in the middle of an activation or
// a rollback. Such a journal has no `hook_run`.

import {
  type Change,
  findService,
  hasHook,
  owns,
  type Service,
  stopHookOf,
} from '../../../shared/agent/services/change.ts';
import type { Result, StepRecord } from '../../../shared/agent/services/step.ts';
import { describeFiles } from './describe-files.ts';
import type { HookRun, Journal, OlderProgress, Transaction } from './journal.ts';
import { machineStart, ProgressFile } from './progress-file.ts';

type Definitions = Pick<Change, 'node' | 'before' | 'after'>;

const succeeded: Result = { outcome: 'SUCCEEDED' };
const interrupted: Result = {
  outcome: 'KILLED',
  message: 'an older agent did not record the result of the hook',
};

/** Clears the fields that {@link readOlderRun} reads, so that a run is not read again after its end. */
export const noOlderProgress: OlderProgress = {
  stopped_services: undefined,
  restoring: undefined,
  restoring_service: undefined,
  services_to_restore: undefined,
  undo_steps: undefined,
};

/**
 * Returns the activation or the rollback that an older agent has begun, or undefined if there is none.
 *
 * @param failedRunId the run of the node's last failed activation
 */
export function readOlderRun(
  journal: Journal,
  definitions: Definitions,
  stateDir: string,
  failedRunId: string | undefined,
): HookRun | undefined {
  const { transaction, restoring, undo_steps: undoSteps } = journal;
  if (transaction !== undefined && transaction.phase !== 'PREPARING')
    return readActivation(transaction, journal, definitions, stateDir);
  const runId = restoring ?? (undoSteps && failedRunId);
  return runId === undefined ? undefined : readRollback(runId, journal, definitions, stateDir);
}

function readActivation(
  transaction: Transaction,
  journal: Journal,
  definitions: Definitions,
  stateDir: string,
): HookRun {
  const { before, after } = definitions;
  const changed = after.filter(({ name }) => transaction.services?.includes(name));
  const files = describeFiles(
    transaction,
    journal,
    [...before, ...after],
    ({ path, action, original }) =>
      action !== 'REPLACE' || original !== undefined || changed.some((service) => owns(service, path)),
  );
  const stopsService = droppedServices(definitions).some((service) =>
    files.files.some(({ path, isDelivered }) => !isDelivered && owns(service, path)),
  );
  return {
    run_id: transaction.run_id,
    machine_start: new ProgressFile(stateDir).isFromEarlierBoot ? '' : machineStart(),
    ...files,
    steps:
      transaction.phase === 'ACTIVATED' ? startedSteps(journal, definitions, stateDir, stopsService) : [],
  };
}

/** The result of an activate hook is in its progress file. A stop's failure is in the list of problems, unless it was interrupted. */
function startedSteps(
  journal: Journal,
  { node, before, after }: Definitions,
  stateDir: string,
  stopsService = false,
): StepRecord[] {
  const started = after.filter(({ name }) => new ProgressFile(stateDir, name).exists);
  const stopped = before.filter(({ name }) => journal.stopped_services?.includes(name));
  return [
    { service: node.name, hook: 'activate' },
    ...started.map(({ name }): StepRecord => {
      const hook = new ProgressFile(stateDir, name).read();
      const precedesStop = hook.state === 'EXITED' && hook.exitCode === 0 && stopsService;
      return { service: name, hook: 'activate', result: precedesStop ? beforeStop(name) : undefined };
    }),
    ...stopped.map((service): StepRecord => {
      const problem = journal.unstopped_services?.find(({ name }) => name === service.name);
      const unlessFailed = service.name === journal.stopped_services?.at(-1) ? interrupted : succeeded;
      const result: Result = problem ? { outcome: 'FAILED', message: problem.message } : unlessFailed;
      return { service: service.name, hook: stopHookOf(service), result };
    }),
  ];
}

/** The transaction is gone, so the first directory of each started or dropped service stands for its changed files. */
function readRollback(runId: string, journal: Journal, definitions: Definitions, stateDir: string): HookRun {
  const { node, before, after } = definitions;
  const steps = startedSteps(journal, definitions, stateDir);
  const started = steps.flatMap(({ service }) => findService([...after, ...before], service) ?? []);
  const installed = [...journal.created, ...(journal.replaced ?? [])];
  const changes = installed.map((path) => ({ path, action: 'REPLACE' }) as const);
  const transaction = { changes, displaced: [], directories: [] };
  const { files, vacant_paths } = describeFiles(transaction, journal, [...before, ...after], () => false);
  const changed = [...started, ...droppedServices(definitions)].flatMap((service) =>
    service.paths.slice(0, 1).map((path) => ({
      path,
      existed: false,
      wasDelivered: false,
      isDelivered: after.includes(service),
      isChanged: true,
    })),
  );
  const due = [
    ...(journal.services_to_restore ?? []),
    ...(journal.undo_steps ?? []).map(({ service }) => service),
  ];
  // The older agent ran no hook for a service with neither a rollback hook nor a file.
  const restored = started
    .filter(({ name }) => !due.includes(name))
    .map((service) => findService(before, service.name) ?? service)
    .filter((service) => hasHook(service, 'rollback') || installed.some((path) => owns(service, path)));
  return {
    run_id: runId,
    machine_start: machineStart(),
    files: [...files, ...changed],
    vacant_paths,
    steps,
    rollback: {
      has_rebooted: false,
      steps: [node, ...restored].map((each) => restoreRecord(each, journal, node)),
    },
  };
}

function droppedServices({ before, after }: Definitions): Service[] {
  return before.filter(({ name }) => findService(after, name) === undefined);
}

/** An older agent stops the dropped services last, and one of them can be the same daemon. */
function beforeStop(service: string): Result {
  return {
    outcome: 'KILLED',
    message: `services.${service}.activate ran before a dropped service was stopped`,
  };
}

function restoreRecord(service: Service, journal: Journal, node: Service): StepRecord {
  const { restoring, restoring_service: running = node.name, stopped_services: stopped } = journal;
  return {
    service: service.name,
    hook: hasHook(service, 'rollback') && !stopped?.includes(service.name) ? 'rollback' : 'activate',
    result: restoring !== undefined && running === service.name ? interrupted : succeeded,
  };
}
