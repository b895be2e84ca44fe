// Derives from the results of a plan which services may not be in the state that the node's files describe.

import type { ServiceProblem } from '../../model/installation.ts';
import { type Change, touchedServices } from './change.ts';
import { type HookResult, lastResults, type StepRecord } from './step.ts';

export interface Problem {
  readonly name: string;
  readonly problem: ServiceProblem;
  /** A summary line, which the hook's output can follow. */
  readonly message: string;
}

export interface Verdict {
  readonly problems: readonly Problem[];
  /** The services whose hooks have succeeded, which ends their earlier problems. */
  readonly succeeded: ReadonlySet<string>;
}

const cutOffCause = "it cut the node off even with the machine's original files";

/** Returns the result that has failed an activation. A service that cannot be stopped does not fail it. */
export function activationFailureOf(results: readonly HookResult[]): HookResult | undefined {
  return results.find(({ action, outcome }) => outcome === 'FAILED' && action !== 'STOP');
}

/** Judges an activation that has not failed. A renamed service also succeeds for its former names. */
export function judgeActivation(change: Change, results: readonly HookResult[]): Verdict {
  const { problems, succeeded } = verdictOf(results, problemsOf(results, 'NOT_STOPPED'));
  const former = touchedServices(change)
    .filter(({ service }) => succeeded.has(service.name))
    .flatMap(({ predecessors }) => predecessors.map(({ name }) => name));
  return { problems, succeeded: new Set([...succeeded, ...former]) };
}

/** @param started the steps of the failed activation */
export function judgeRollback(
  change: Change,
  started: readonly StepRecord[],
  results: readonly HookResult[],
): Verdict {
  const leftStopped = touchedServices(change)
    .filter(({ isStopped }) => isStopped)
    .map(({ service }) => service.name)
    .filter((name) => started.some(({ service }) => service === name))
    .filter((name) => !results.some(({ service }) => service.name === name))
    .map(
      (name): Problem => ({
        name,
        problem: 'NOT_RESTORED',
        message: describeStopped(name, 'it has no activate hook'),
      }),
    );
  return verdictOf(results, [...problemsOf(results, 'NOT_RESTORED'), ...leftStopped]);
}

function verdictOf(results: readonly HookResult[], problems: readonly Problem[]): Verdict {
  const succeeded = new Set(results.map(({ service }) => service.name));
  for (const { name } of problems) succeeded.delete(name);
  return { problems, succeeded };
}

/** @param failed the problem of a service whose hook has failed */
function problemsOf(results: readonly HookResult[], failed: ServiceProblem): Problem[] {
  const last = lastResults(results);
  return [...new Set(results.map(({ service }) => service.name))].flatMap((name): Problem[] => {
    const hook = last.find(({ service }) => service.name === name);
    const check = results.findLast(({ action, service }) => action === 'CHECK' && service.name === name);
    if (hook?.action === 'SUSPEND')
      return [{ name, problem: failed, message: describeStopped(name, cutOffCause) }];
    const failure = [hook, check].find((result) => result?.outcome === 'FAILED');
    if (failure !== undefined) return [{ name, problem: failed, message: failure.message ?? '' }];
    const isUnknown = hook?.outcome === 'KILLED' || (hook?.outcome === 'REBOOTED' && check === undefined);
    return isUnknown ? [{ name, problem: 'UNVERIFIED', message: hook.message ?? '' }] : [];
  });
}

function describeStopped(name: string, cause: string): string {
  return `services.${name} stays stopped, because ${cause}; repair it, and start it if the machine needs it`;
}
