// Describes a change of a node's services and files, and derives its effect on each service.
//
// A change touches a service if it alters a file below the service's old or new paths. A file below the paths of
// several services counts for each. A service that has a file is also touched if its definition changes, or if a
// provisioning run retries it after a problem.
//
// A dropped service is stopped only if it loses a file. If its files only change, it is activated once more, and if
// none changes, no hook runs. In both cases it keeps running, and belongs to the machine from then on. If other
// services gain all its files, it is renamed and not stopped. For example, replacing `web` with `nginx` for /etc/nginx
// runs only nginx's hooks.

import { isDeepStrictEqual } from 'node:util';
import { isWithin } from '../../model/file-rules.ts';

export const serviceHooks = ['activate', 'check', 'rollback', 'deactivate'] as const;
export type ServiceHook = (typeof serviceHooks)[number];

export interface Service {
  readonly name: string;
  /** Absolute directories without symbolic links. */
  readonly paths: readonly string[];
  readonly commands: { readonly [Hook in ServiceHook]?: string | undefined };
}

/** A file of the old configuration, of the new one, or of both. Journals keep it whole, so property names are a stored format. */
export interface FileChange {
  readonly path: string;
  /** True if it was on disk before the change. */
  readonly existed: boolean;
  /** True if an earlier configuration has installed it. */
  readonly wasDelivered: boolean;
  /** False if the change removes it, or restores the machine's original. */
  readonly isDelivered: boolean;
  /** True if its existence, content, mode or owner changes on disk. */
  readonly isChanged: boolean;
}

export interface Change {
  /** The node's own `hooks`, as a service without paths. */
  readonly node: Service;
  /** True if an earlier activation has succeeded on this machine. */
  readonly hasActivated: boolean;
  /** Both are in the order in which their hooks run. */
  readonly before: readonly Service[];
  readonly after: readonly Service[];
  readonly files: readonly FileChange[];
  /** The services' paths that Slipway created, and that held no file before the change. */
  readonly vacantPaths: readonly string[];
  /** The names of the services whose hooks must run even if nothing has changed for them. */
  readonly retried: readonly string[];
}

/** A service whose hooks the change runs. */
export interface TouchedService {
  /** The new definition, or the last one of a dropped service. */
  readonly service: Service;
  /** True if the change stops the service instead of activating it. */
  readonly isStopped: boolean;
  /** The dropped services that this one continues under its name, because it takes over their files. */
  readonly predecessors: readonly Service[];
}

/**
 * A service's state before the change, which decides how a rollback treats it.
 *
 * - DELIVERED: it was defined, and had a file from an earlier configuration.
 * - NEW: Slipway created all its files and directories, so it cannot have run before.
 * - MACHINE: any other. The machine may have run it before Slipway knew it.
 */
export type Origin = 'DELIVERED' | 'NEW' | 'MACHINE';

/** Returns the services whose hooks the change runs: the dropped ones in reverse order, and then the others. */
export function touchedServices(change: Change): TouchedService[] {
  const dropped = change.before.filter(({ name }) => findService(change.after, name) === undefined);
  const renamed = dropped.filter((service) => isRenamed(service, change));
  const ended = dropped
    .filter((service) => !renamed.includes(service))
    .filter((service) => filesOf(service, change).some(({ isChanged }) => isChanged))
    .map((service) => ({
      service,
      // If the profile still has all the files, the daemon is only handed back to the machine.
      isStopped: filesOf(service, change).some(({ isDelivered }) => !isDelivered),
      predecessors: [],
    }));
  const activated = change.after
    .filter((service) => needsActivation(service, change))
    .map((service) => ({
      service,
      isStopped: false,
      predecessors: renamed.filter((each) => isSuccessor(service, each, change)),
    }));
  return [...ended.toReversed(), ...activated];
}

export function originOf(service: Service, change: Change): Origin {
  const earlier = findService(change.before, service.name);
  if (earlier !== undefined && filesOf(earlier, change).some(({ wasDelivered }) => wasDelivered))
    return 'DELIVERED';
  return service.paths.every((path) => change.vacantPaths.includes(path)) ? 'NEW' : 'MACHINE';
}

export function findService(services: readonly Service[], name: string): Service | undefined {
  return services.find((service) => service.name === name);
}

export function hasHook({ commands }: Service, hook: ServiceHook): boolean {
  return commands[hook] !== undefined;
}

/** Without `deactivate`, the best that a hook can do is to load the files that are left. */
export function stopHookOf(service: Service): ServiceHook {
  return (['deactivate', 'rollback'] as const).find((hook) => hasHook(service, hook)) ?? 'activate';
}

/** @param path without symbolic links */
export function owns({ paths }: Service, path: string): boolean {
  return paths.some((directory) => isWithin(path, directory));
}

export function filesOf(service: Service, { files }: Change): FileChange[] {
  return files.filter(({ path }) => owns(service, path));
}

/** A new definition runs its hooks even if no file differs, so that a wrong hook fails now and not at a renewal. */
function needsActivation(service: Service, change: Change): boolean {
  const earlier = findService(change.before, service.name);
  const files = filesOf(service, change);
  const formerFiles = earlier === undefined ? [] : filesOf(earlier, change);
  if ([...files, ...formerFiles].some(({ isChanged }) => isChanged)) return true;
  if (files.length === 0) return false;
  return !isDeepStrictEqual(earlier, service) || change.retried.includes(service.name);
}

/**
 * Returns true if other services gain all the files of a dropped one. If a file is also removed, another daemon may have
 * replaced it in a shared directory, so it counts as renamed only if a successor is stopped by the same command.
 */
function isRenamed(dropped: Service, change: Change): boolean {
  const files = filesOf(dropped, change);
  const successors = change.after.filter((service) => isSuccessor(service, dropped, change));
  if (!files.every(({ path }) => successors.some((service) => gains(service, path, change)))) return false;
  const stopCommand = (service: Service) => service.commands[stopHookOf(service)];
  return (
    files.every(({ isDelivered }) => isDelivered) ||
    successors.some((service) => stopCommand(service) === stopCommand(dropped))
  );
}

function isSuccessor(service: Service, dropped: Service, change: Change): boolean {
  return filesOf(dropped, change).some(({ path }) => gains(service, path, change));
}

function gains(service: Service, path: string, { before }: Change): boolean {
  const earlier = findService(before, service.name);
  return owns(service, path) && (earlier === undefined || !owns(earlier, path));
}
