// Derives the steps that get a node back to its site if its rollback has left it cut off.
//
// A failed probe does not show whether a service blocks the connection or the site is down, and a suspect can also carry
// the connection, as a tunnel does. The plan therefore stops one set of suspects after another. When a probe succeeds,
// it starts each of them again, and leaves it stopped only if it cuts the node off a second time.

import type { Service } from './change.ts';
import { loadStep, type Plan } from './step.ts';

/**
 * Plans nothing but a probe if the node is connected.
 *
 * @param suspects services with `deactivate` that the machine may have run before the change
 */
export function* regainConnection(suspects: readonly Service[]): Plan {
  if (suspects.length === 0 || (yield* isConnected())) return;
  const stopped = new Set<Service>();
  for (const set of setsToStop(suspects)) {
    for (const service of suspects) if (!set.includes(service)) yield* start(service, stopped);
    for (const service of set.toReversed()) yield* stop(service, stopped);
    if ((yield* isConnected()) && (yield* startHarmless(set, stopped))) return;
  }
  for (const service of suspects) yield* start(service, stopped);
}

/** Returns each suspect alone, then all, then all but one. That finds any one blocker, or several beside one tunnel. */
function setsToStop(suspects: readonly Service[]): (readonly Service[])[] {
  const allButOne = suspects.map((spared) => suspects.filter((service) => service !== spared));
  const larger = [suspects, ...allButOne].filter((set) => set.length > 1);
  return [...suspects.toReversed().map((service) => [service]), ...larger];
}

/** Starts each service that does not cut the node off. Returns false if the connection is lost for another reason. */
function* startHarmless(services: readonly Service[], stopped: Set<Service>): Plan<boolean> {
  for (const service of services) {
    yield* start(service, stopped);
    if (yield* isConnected()) continue;
    yield* stop(service, stopped);
    if (!(yield* isConnected())) return false;
  }
  return true;
}

function* start(service: Service, stopped: Set<Service>): Plan {
  if (stopped.delete(service)) yield loadStep(service);
}

function* stop(service: Service, stopped: Set<Service>): Plan {
  if (stopped.has(service)) return;
  stopped.add(service);
  yield { action: 'SUSPEND', service, hook: 'deactivate' };
}

export function* isConnected(): Plan<boolean> {
  return (yield { action: 'PROBE' }) === 'SUCCEEDED';
}
