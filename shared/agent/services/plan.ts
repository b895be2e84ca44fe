// Derives the hooks of an activation and of its rollback. It has no side effects.
//
// The rule: when an activation or a rollback ends, each service that it touched runs with the files that are then on
// disk, or is stopped if the profile has dropped it. A rollback stops a service only if Slipway created all its files
// and directories; any other service loads the restored files. Checks follow the last other hook of any service.
//
// For example, an update drops `cron`, adds `api` in a new directory, and replaces a file of the machine's own nginx,
// whose hook then fails. The activation runs cron.deactivate, api.activate and nginx.activate. The rollback runs
// api.deactivate, nginx.activate and cron.activate, and then the checks of nginx and cron.

import { type Change, hasHook, touchedServices } from './change.ts';
import { type Rollback, rollBack } from './rollback-plan.ts';
import { checkStep, isConfigured, loadStep, type Plan, stopStep } from './step.ts';

/** Returns the steps that activate the change, or with `rollback` those that follow the restoring of its files. */
export function planSteps(change: Change, rollback?: Rollback): Plan {
  return rollback === undefined ? activate(change) : rollBack(change, rollback);
}

/**
 * Ends at the first failure, unless it is that of a stop. Stops come first, because a dropped service can hold the port
 * of a new one, or be the same daemon. A service's check also precedes the next service, which may depend on it.
 */
function* activate(change: Change): Plan {
  const touched = touchedServices(change);
  const stopped = touched.filter(({ isStopped }) => isStopped).map(({ service }) => service);
  const loaded = touched.filter(({ isStopped }) => !isStopped).map(({ service }) => service);
  const lastActivated = loaded.findLastIndex((service) => hasHook(service, 'activate'));
  const checkedTooEarly = loaded.slice(0, Math.max(lastActivated, 0));
  const steps = [
    loadStep(change.node),
    ...stopped.map(stopStep),
    ...loaded.flatMap((service) => [loadStep(service), checkStep(service)]),
    ...checkedTooEarly.map(checkStep),
    checkStep(change.node),
  ];
  for (const step of steps.filter(isConfigured)) {
    const outcome = yield step;
    if (outcome === 'FAILED' && step.action !== 'STOP') return;
  }
}
