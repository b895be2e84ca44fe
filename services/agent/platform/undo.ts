// Gets a node back to its site if a rollback has left it cut off, by running hooks of the update's new services.

import { existsSync } from 'node:fs';
import { sleep } from '../../../shared/async/clock.js';
import type { DeactivationOptions } from './deactivation.js';
import type { Journal, Transaction } from './journal.js';
import { probeUntil, type ReconnectOptions } from './reconnect.js';
import type { Service } from './service.js';

type UndoStep = NonNullable<Journal['undo_steps']>[number];

export interface UndoOptions extends DeactivationOptions, ReconnectOptions {
  readonly recordRollbackFailure: (runId: string, failure: string) => Promise<void>;
}

/** A tunnel or a link can come up some time after a hook or a reboot. */
const maxSettlingMs = 20_000;
/** A firewall can load its rules some time after its hook has returned. */
const maxStartDelayMs = 10_000;

/**
 * Returns the hooks to try, the least disruptive first.
 *
 * A service whose files were replaced may have run before Slipway knew it, and may carry the node's connection. It first
 * loads its restored files, and is activated again after its deactivation. So is a service that only gained a file in one
 * of the machine's own directories, such as conf.d. That one may be a new firewall or an old tunnel, so the
 * others are tried both without and with it.
 */
export function planUndo(
  services: readonly Service[],
  transaction: Transaction,
  journal: Journal,
): UndoStep[] {
  const replaced = transaction.changes.filter(({ action }) => action === 'REPLACE');
  const adopted = services.filter((service) => replaced.some(({ path }) => service.owns(path)));
  const added = services.filter((service) => !adopted.includes(service));
  const created = [...transaction.directories, ...(journal.created_directories ?? [])];
  const extended = added.filter(({ paths }) =>
    paths.some((path) => existsSync(path) && !created.includes(path)),
  );
  const isStoppable = ({ hooks }: Service) => hooks.has('deactivate');
  const step = ({ name }: Service, hook: UndoStep['hook']): UndoStep => ({
    service: name,
    hook,
    run_id: transaction.run_id,
  });
  const restart = (service: Service): UndoStep => ({ ...step(service, 'activate'), is_stopped: true });
  const reload = (service: Service): UndoStep => ({
    ...step(service, 'activate'),
    is_required: hasWithdrawnFiles(service, transaction, journal) || undefined,
  });
  const trials = adopted
    .filter(isStoppable)
    .reverse()
    .flatMap((service) => [step(service, 'deactivate'), restart(service)]);
  const restarts = extended.filter(isStoppable).map((service) => ({ ...restart(service), may_be_new: true }));
  return [
    ...adopted.map(reload),
    ...added.toReversed().map((service) => step(service, 'deactivate')),
    ...trials,
    ...restarts,
    ...(restarts.length > 0 ? trials.map((each) => ({ ...each })) : []),
  ];
}

/** Returns true if the service has loaded the update's files, and no hook of the rollback makes it load the old ones. */
function hasWithdrawnFiles(
  service: Service,
  { failure_cause: cause }: Transaction,
  journal: Journal,
): boolean {
  const wasDelivered = [...journal.created, ...(journal.replaced ?? [])].some((path) => service.owns(path));
  return cause === 'CUT_OFF' && !service.hooks.has('rollback') && !wasDelivered;
}

/**
 * Runs the journal's steps until the node reaches its site. The site may have returned by itself, so each service that the
 * machine may need is then started again. It stays stopped only if it cuts the node off a second time.
 */
export async function undoWhileCutOff(options: UndoOptions): Promise<void> {
  const { journal, record } = options;
  if (journal().undo_steps === undefined) return;
  let followsStart = false;
  for (let steps = journal().undo_steps ?? []; steps.length > 0; steps = journal().undo_steps ?? []) {
    const isConnected = await reachesSite(options, followsStart);
    followsStart = false;
    const step = isConnected ? dueWhileConnected(steps) : steps[0];
    if (step === undefined) break;
    const later = steps.filter((each) => each !== step);
    if (isConnected && step.follows_second_stop) {
      await reportFailure(step, describeStopped(step), options);
      record({ undo_steps: later });
      continue;
    }
    // The step is removed first, so that it runs at most once, even if it reboots the machine.
    record({ undo_steps: isConnected && step.is_stopped ? [...secondTrial(step), ...later] : later });
    const failure = await runStep(step, options);
    if (failure !== undefined) await reportFailure(step, failure, options);
    followsStart = step.hook === 'activate';
  }
  record({ undo_steps: undefined });
}

/** Returns the first step that is required, or that starts a service whose deactivate hook has already run. */
function dueWhileConnected(steps: readonly UndoStep[]): UndoStep | undefined {
  const isFirstOfService = (step: UndoStep) => steps.find(({ service }) => service === step.service) === step;
  return steps.find((step) => step.is_required || (step.is_stopped && isFirstOfService(step)));
}

/** Returns the steps that follow if the restart cuts the node off again. */
function secondTrial(restart: UndoStep): UndoStep[] {
  return [
    { service: restart.service, hook: 'deactivate', run_id: restart.run_id },
    { ...restart, follows_second_stop: true },
  ];
}

/** @param followsStart true if a service has just been started, so that a connection may not last */
async function reachesSite(options: UndoOptions, followsStart: boolean): Promise<boolean> {
  const { journal, probe, clock, signal } = options;
  const { managed, reconnect_timeout_ms: timeoutMs = 0 } = journal();
  const deadline = clock.monotonic() + Math.min(timeoutMs, maxSettlingMs);
  const failure = await probeUntil(deadline, async () => await probe?.(managed), options);
  if (failure !== undefined) return false;
  if (!followsStart || timeoutMs === 0) return true;
  await sleep(clock, Math.min(timeoutMs, maxStartDelayMs), signal);
  return await reachesSite(options, false);
}

/** A new service does not have to run after the rollback, and its activate hook often fails without its files. */
async function reportFailure(step: UndoStep, failure: string, options: UndoOptions): Promise<void> {
  if (!step.may_be_new) return await options.recordRollbackFailure(step.run_id, failure);
  options.log.warn(
    { event: 'service_not_restarted', why: failure },
    'cannot start a service again after the rollback',
  );
}

function describeStopped({ service }: UndoStep): string {
  return `services.${service} stays stopped, because it cut the node off twice, even with the machine's original files; repair it, and start it if the machine needs it`;
}

/** Returns a description of the hook's failure, or undefined. */
async function runStep(
  step: UndoStep,
  { journal, services, runner }: UndoOptions,
): Promise<string | undefined> {
  const [service] = services.named(journal(), [step.service]);
  if (service === undefined) return undefined;
  if (step.hook === 'activate') return await runner.restore(service.hooks, 'activate', step.run_id);
  return await runner.deactivate(service.hooks, 'a new service may have cut the node off');
}
