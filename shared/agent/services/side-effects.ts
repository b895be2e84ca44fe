// Decides whether the hooks of other services may have started, stopped or reloaded a service's daemon.
//
// systemd acts on a unit's dependencies too, and a service does not declare its units. A changed unit is therefore
// attributed to a hook only if that hook's command names it. Any other change counts for every service, and so does a
// change of a unit that the service's own hooks name.
//
// For example, `systemctl restart db` also restarts app.service, which requires it. The hook explains db.service, but not
// app.service, so any service may have loaded its files.

import { type Change, findService, type Service } from './change.js';
import type { StepRecord } from './step.js';

/** @param changedUnits the systemd units whose state has changed since before the first of the `started` hooks */
export function mayHaveSideEffect(
  service: Service,
  { node, before, after }: Change,
  started: readonly StepRecord[],
  changedUnits: readonly string[],
): boolean {
  const ownWords = wordsOf([service.name, ...Object.values(service.commands)]);
  const startedWords = wordsOf(
    started.map(({ service: name, hook }) =>
      hook === 'probe' ? undefined : findService([node, ...after, ...before], name)?.commands[hook],
    ),
  );
  return changedUnits.some((unit) => isNamed(unit, ownWords) || !isNamed(unit, startedWords));
}

function wordsOf(commands: readonly (string | undefined)[]): ReadonlySet<string> {
  return new Set(commands.flatMap((command) => command?.match(/[^\s;&|()<>'"`]+/g) ?? []));
}

/** systemctl adds `.service` to a name without a type. */
function isNamed(unit: string, words: ReadonlySet<string>): boolean {
  return words.has(unit) || words.has(unit.replace(/\.service$/, ''));
}
