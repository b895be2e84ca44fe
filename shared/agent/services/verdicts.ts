// Derives from the results of a plan which services may not be in the state that the node's files describe.

import type { ServiceProblem } from '../../model/installation.js';
import { type Change, type Service, touchedServices } from './change.js';
import { type HookResult, lastResults } from './step.js';

export interface Problem {
  readonly name: string;
  readonly problem: ServiceProblem;
  /** A summary line, which the hook's output can follow. */
  readonly message: string;
}

export interface Verdict {
  readonly problems: readonly Problem[];
  /** The services whose hooks have succeeded, which ends their earlier problems. */
  readonly succeeded: readonly string[];
}

/** Returns the result that has failed an activation. A service that cannot be stopped does not fail it. */
export function activationFailureOf(results: readonly HookResult[]): HookResult | undefined {
  return results.find(({ action, outcome }) => outcome === 'FAILED' && action !== 'STOP');
}

/** Judges an activation that has not failed. */
export function judgeActivation(change: Change, results: readonly HookResult[]): Verdict {
  const touched = touchedServices(change).flatMap(({ service, predecessors }) => [service, ...predecessors]);
  return verdictOf([change.node, ...touched], problemsOf(results, 'NOT_STOPPED'));
}

export function judgeRollback(results: readonly HookResult[]): Verdict {
  const services = results.map(({ service }) => service);
  return verdictOf(services, problemsOf(results, 'NOT_RESTORED'));
}

function verdictOf(services: readonly Service[], problems: readonly Problem[]): Verdict {
  const names = services.map(({ name }) => name);
  return { problems, succeeded: names.filter((name) => !problems.some((each) => each.name === name)) };
}

/** @param failed the problem of a service whose hook has failed */
function problemsOf(results: readonly HookResult[], failed: ServiceProblem): Problem[] {
  const last = lastResults(results);
  return [...new Set(results.map(({ service }) => service.name))].flatMap((name): Problem[] => {
    const hook = last.find(({ service }) => service.name === name);
    const check = results.findLast(({ action, service }) => action === 'CHECK' && service.name === name);
    if (hook?.action === 'SUSPEND') return [{ name, problem: failed, message: describeSuspended(name) }];
    const failure = [hook, check].find((result) => result?.outcome === 'FAILED');
    if (failure !== undefined) return [{ name, problem: failed, message: failure.message ?? '' }];
    if (hook?.outcome !== 'UNKNOWN' || check !== undefined) return [];
    return [{ name, problem: 'UNVERIFIED', message: hook.message ?? '' }];
  });
}

function describeSuspended(name: string): string {
  return `services.${name} stays stopped, because it cut the node off even with the machine's original files; repair it, and start it if the machine needs it`;
}
