// Derives the hooks of a rollback, by the rule that plan.ts states: new services are stopped, and the others are reloaded.
//
// The rollback first stops the new services, and then reloads the others in their earlier order. It continues after a
// failure.
//
// A service whose hook had not started may still have loaded the new files, because another service's hook can restart
// it. The rollback therefore reloads it too, with `activate`, because a `rollback` hook may expect that `activate` has
// run.
//
// That is unsafe for a new service that has only gained files, because a reload could start it for the first time. The
// rollback covers such a service only if the machine has rebooted, if it stops a service that shares one of those
// files, or if systemd may have run the daemon (side-effects.ts). For example, an update changes `db` and adds a file
// for `backup`, which the machine has never run. If db.activate fails, the rollback reloads `db` and leaves `backup`
// alone.
//
// A renamed service runs any `rollback` hook of its new name, and is then reloaded with the hooks of its old name. A
// new service also counts as renamed here if it has only unchanged files of other services.

import {
  type Change,
  type FileChange,
  filesOf,
  findService,
  hasHook,
  originOf,
  owns,
  type Service,
  stopHookOf,
  type TouchedService,
  touchedServices,
} from './change.ts';
import { isConnected, regainConnection } from './regain-connection.ts';
import { mayHaveSideEffect } from './side-effects.ts';
import {
  checkStep,
  type HookResult,
  type HookStep,
  isConfigured,
  lastResults,
  loadStep,
  type Plan,
  type StepRecord,
  stopStep,
} from './step.ts';

/** How far an activation had come when it failed. */
export interface Rollback {
  readonly started: readonly StepRecord[];
  /** True if the machine has booted with the new files, so that any service may have loaded them. */
  readonly hasRebooted: boolean;
  /** The systemd units that have been started, stopped or reloaded since before the first hook. */
  readonly changedUnits: readonly string[];
  /** True if the node can test its connection to the site. */
  readonly canProbe: boolean;
}

/** Returns the steps that follow the restoring of the files. */
export function* rollBack(change: Change, rollback: Rollback): Plan {
  const results = yield* collectResults(restore(change, rollback));
  const running = lastResults(results).filter((result) => mustRunAfter(result, change));
  const services = running.map(({ service }) => service).filter((service) => service !== change.node);
  const checked = running.length > services.length ? [...services, change.node] : services;
  for (const step of checked.map(checkStep).filter(isConfigured)) yield step;
}

/** Continues after a failure, so that one service cannot keep the others from being restored. */
function* restore(change: Change, rollback: Rollback): Plan {
  const touched = touchedServices(change);
  const isNew = ({ service, isStopped }: TouchedService) => !isStopped && originOf(service, change) === 'NEW';
  const added = touched
    .filter((each) => isNew(each) && wasReached(each, change, rollback))
    .map(({ service }) => service);
  const others = touched
    .filter((each) => !isNew(each))
    .filter((each) => wasReached(each, change, rollback) || mayBeAffected(each, added, change));
  // The node's own hooks have no paths, so nothing shows that a first activation left anything to load.
  if (change.hasActivated || hasHook(change.node, 'rollback')) yield reloadStep(change.node);
  yield* removeAdded(added, rollback);
  yield* reload(reloadSteps(others, change, rollback));
  if (!rollback.canProbe) return;
  const suspects = others.filter((each) => wasReached(each, change, rollback) && isSuspect(each, change));
  yield* regainConnection(suspects.map(({ service }) => service));
}

/** A `rollback` hook takes precedence, and `deactivate` follows it only if the node is cut off. */
function* removeAdded(added: readonly Service[], { canProbe }: Rollback): Plan {
  const withRollback = added.filter((service) => hasHook(service, 'rollback'));
  for (const service of added.toReversed()) if (!withRollback.includes(service)) yield stopStep(service);
  for (const service of withRollback) yield reloadStep(service);
  const stoppable = withRollback.filter((service) => hasHook(service, 'deactivate'));
  if (!canProbe || stoppable.length === 0 || (yield* isConnected())) return;
  for (const service of stoppable.toReversed()) yield stopStep(service);
}

/** Repeats a failed hook once if a later one has succeeded, because that one may have freed a port or started a dependency. */
function* reload(steps: readonly HookStep[]): Plan {
  const failed: HookStep[] = [];
  const repeated: HookStep[] = [];
  for (const step of steps) {
    if ((yield step) === 'FAILED') failed.push(step);
    else if (isConfigured(step)) repeated.push(...failed.splice(0));
  }
  for (const step of repeated) yield step;
}

/** Passes on a plan's steps, and returns the results of its hooks. A hook that is not configured succeeds without a step. */
function* collectResults(plan: Plan): Plan<HookResult[]> {
  const results: HookResult[] = [];
  for (let next = plan.next(); !next.done;) {
    const step = next.value;
    const outcome = step.action === 'PROBE' || isConfigured(step) ? yield step : 'SUCCEEDED';
    if (step.action !== 'PROBE') results.push({ ...step, outcome });
    next = plan.next(outcome);
  }
  return results;
}

/** A service can also load its files without its hook: at boot, as a dependency of another one, or by watching them. */
function wasReached({ service, isStopped }: TouchedService, change: Change, rollback: Rollback): boolean {
  if (rollback.hasRebooted || hasStarted(service, rollback)) return true;
  if (mayHaveSideEffect(service, change, rollback.started, rollback.changedUnits)) return true;
  return !isStopped && !hasHook(service, 'activate');
}

/** Another service's hook can also restart a daemon without systemd, or stop it if both have a common file. */
function mayBeAffected(touched: TouchedService, added: readonly Service[], change: Change): boolean {
  const isShared = ({ path }: FileChange) => added.some((service) => owns(service, path));
  return hadFile(touched, change) || filesOf(touched.service, change).some(isShared);
}

/** Returns false for a service that only gains files. It may not exist on the machine, so a reload could start it. */
function hadFile({ service, predecessors }: TouchedService, change: Change): boolean {
  if (predecessors.length > 0 || originOf(service, change) === 'DELIVERED') return true;
  return filesOf(service, change).some(({ existed, wasDelivered }) => existed && !wasDelivered);
}

function hasStarted({ name }: Service, { started }: Rollback): boolean {
  return started.some((step) => step.service === name);
}

/** A service that has worked before, under any name, is no suspect, because the site may just be down. */
function isSuspect({ service, predecessors }: TouchedService, change: Change): boolean {
  if (predecessors.length > 0 || originOf(service, change) !== 'MACHINE') return false;
  return hasHook(service, 'deactivate') && hasHook(service, 'activate');
}

/** Returns one step for each service, first for the newly named ones, and then in the order in which the others have worked. */
function reloadSteps(reached: readonly TouchedService[], change: Change, rollback: Rollback): HookStep[] {
  const steps = reached.flatMap((touched) => reloadStepsOf(touched, change, rollback));
  const newlyNamed = change.after.filter(({ name }) => findService(change.before, name) === undefined);
  return [...newlyNamed, ...change.before].flatMap(
    ({ name }) => steps.find(({ service }) => service.name === name) ?? [],
  );
}

/** Prefers the earlier definitions, because the new hooks may have caused the failure. */
function reloadStepsOf(touched: TouchedService, change: Change, rollback: Rollback): HookStep[] {
  const { service, isStopped } = touched;
  const predecessors = formerOwnersOf(touched, change);
  // The rollback hook of a dropped service may be the one that stopped it.
  if (isStopped && (hasHook(service, 'activate') || stopHookOf(service) === 'rollback'))
    return [loadStep(service)];
  const earlier = findService(change.before, service.name);
  const isRenamed = earlier === undefined && predecessors.length > 0;
  const definitions = isRenamed ? predecessors : [earlier ?? service, ...predecessors];
  // A rollback hook may expect that `activate` has run.
  if (!hasStarted(service, rollback) && hadFile(touched, change))
    return definitions.map((each) => (hasHook(each, 'activate') ? loadStep(each) : reloadStep(each)));
  const own = isRenamed && hasHook(service, 'rollback') ? [service] : [];
  return [...own, ...definitions].map(reloadStep);
}

/** If a new service has no changed file, it cannot be stale, and repeating its hook would only repeat a failure. */
function formerOwnersOf({ service, predecessors }: TouchedService, change: Change): readonly Service[] {
  const files = filesOf(service, change);
  if (findService(change.before, service.name) !== undefined || files.some(({ isChanged }) => isChanged))
    return predecessors;
  return change.before.filter((earlier) => files.some(({ path }) => owns(earlier, path)));
}

/** The rollback hook of a service that Slipway has not run before may stop it, so its check proves nothing. */
function mustRunAfter({ action, service, hook, outcome }: HookResult, change: Change): boolean {
  if (action !== 'LOAD' || outcome === 'FAILED') return false;
  if (service === change.node) return change.hasActivated;
  return hook === 'activate' || originOf(service, change) === 'DELIVERED';
}

function reloadStep(service: Service): HookStep {
  return { action: 'LOAD', service, hook: hasHook(service, 'rollback') ? 'rollback' : 'activate' };
}
