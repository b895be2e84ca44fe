// Decides whether the hooks of other services may have started, stopped or reloaded a service's daemon.
//
// systemd acts on a unit's dependencies too, and a service does not declare its units. A started hook therefore explains a
// changed unit only if its command names that unit and no other changed one. Any other change counts for every service,
// and so does a change of a unit that the service's own name, hooks or paths mention.
//
// For example, `systemctl restart db` also restarts app.service, which requires it. The hook explains db.service, but not
// app.service, so any service may have loaded its files.

import { type Change, findService, type Service } from './change.ts';
import type { StepRecord } from './step.ts';

/** @param changedUnits the systemd units whose state has changed since before the first of the `started` hooks */
export function mayHaveSideEffect(
  service: Service,
  { node, before, after }: Change,
  started: readonly StepRecord[],
  changedUnits: readonly string[],
): boolean {
  const changed = [...new Set(changedUnits.map(withoutType))];
  const explained = started.flatMap(({ service: name, hook }) => {
    const command = hook === 'probe' ? '' : findService([node, ...after, ...before], name)?.commands[hook];
    const named = namedIn(command ?? '', changed);
    return named.length === 1 ? named : [];
  });
  const ownText = [service.name, ...service.paths, ...Object.values(service.commands)].join(' ');
  return (
    namedIn(ownText.replaceAll('/', ' '), changed).length > 0 ||
    changed.some((unit) => !explained.includes(unit))
  );
}

function namedIn(text: string, units: readonly string[]): string[] {
  const words = new Set(text.match(/[^\s;&|()<>'"`]+/g)?.map(withoutType));
  return units.filter((unit) => words.has(unit));
}

/** A socket, timer or path unit starts the service of the same name. */
function withoutType(unit: string): string {
  return unit.replace(/\.(service|socket|timer|path)$/, '');
}
