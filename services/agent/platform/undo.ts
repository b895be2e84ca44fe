// Gets a node back to its site if a rollback has left it cut off, by running hooks of the update's new services.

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

/**
 * Returns the hooks to try, the least disruptive first.
 *
 * A service whose files were replaced may have run before Slipway knew it, and may carry the node's connection. It first
 * loads its restored files, and is activated again if its deactivation does not help.
 */
export function planUndo(services: readonly Service[], transaction: Transaction): UndoStep[] {
  const replaced = transaction.changes.filter(({ action }) => action === 'REPLACE');
  const adopted = services.filter((service) => replaced.some(({ path }) => service.owns(path)));
  const added = services.filter((service) => !adopted.includes(service));
  const stoppable = adopted.filter(({ hooks }) => hooks.has('deactivate'));
  const step = ({ name }: Service, hook: UndoStep['hook']): UndoStep => ({
    service: name,
    hook,
    run_id: transaction.run_id,
  });
  return [
    ...adopted.map((service) => step(service, 'activate')),
    ...added.reverse().map((service) => step(service, 'deactivate')),
    ...stoppable
      .reverse()
      .flatMap((service) => [
        step(service, 'deactivate'),
        { ...step(service, 'activate'), is_stopped: true },
      ]),
  ];
}

/** Runs the journal's steps, each at most once, until the node reaches its site. */
export async function undoWhileCutOff(options: UndoOptions): Promise<void> {
  const { journal, record, recordRollbackFailure } = options;
  const steps = journal().undo_steps;
  if (steps === undefined) return;
  for (const [index, step] of steps.entries()) {
    if (await reachesSite(options)) {
      if (step.is_stopped) await recordRollbackFailure(step.run_id, describeStopped(step));
      break;
    }
    record({ undo_steps: steps.slice(index + 1) });
    const failure = await runStep(step, options);
    if (failure !== undefined) await recordRollbackFailure(step.run_id, failure);
  }
  record({ undo_steps: undefined });
}

async function reachesSite(options: UndoOptions): Promise<boolean> {
  const { journal, probe, clock } = options;
  const { managed, reconnect_timeout_ms: timeoutMs = 0 } = journal();
  const deadline = clock.monotonic() + Math.min(timeoutMs, maxSettlingMs);
  return (await probeUntil(deadline, async () => await probe?.(managed), options)) === undefined;
}

/** The node cannot know whether the service had cut it off, or the site has just returned, so the operator decides. */
function describeStopped({ service }: UndoStep): string {
  return `services.${service} stays stopped, because the node connected only after its deactivate hook; start it if the machine needs it`;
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
