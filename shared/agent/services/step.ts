// Defines the steps of a plan for a node's services, their results, and how a journal records them.

import { hasHook, type Service, type ServiceHook, stopHookOf } from './change.ts';

export interface HookStep {
  /**
   * The purpose of the hook.
   *
   * - LOAD: the service runs with the files on disk afterwards.
   * - STOP: the service is meant to stay stopped.
   * - SUSPEND: the service is stopped to find out whether it cuts the node off.
   * - CHECK: the hook verifies the service's last LOAD.
   */
  readonly action: 'LOAD' | 'STOP' | 'SUSPEND' | 'CHECK';
  readonly service: Service;
  readonly hook: ServiceHook;
}

/** PROBE succeeds if the node can connect to its site. */
export type Step = HookStep | { readonly action: 'PROBE' };

/**
 * A hook can end without a result. After REBOOTED, the machine has started its services with the files on disk, so a check
 * can decide. After KILLED, a check could pass for a daemon that still has the old ones.
 */
export const outcomes = ['SUCCEEDED', 'FAILED', 'REBOOTED', 'KILLED'] as const;
export type Outcome = (typeof outcomes)[number];

export interface Result {
  readonly outcome: Outcome;
  /** Describes a failure: a summary line, which the hook's output can follow. */
  readonly message?: string | undefined;
}

export type HookResult = HookStep & Result;

/** Yields each step, and receives its outcome. The same outcomes always give the same steps. */
export type Plan<Return = void> = Generator<Step, Return, Outcome>;

/** A step that has started. Journals keep it whole, so property names are a stored format. */
export interface StepRecord {
  readonly service: string;
  readonly hook: ServiceHook | 'probe';
  /** Undefined until the step has ended. */
  readonly result?: Result | undefined;
}

/** Returns each service's last result other than a check's, in the order of the services' first results. */
export function lastResults(results: readonly HookResult[]): HookResult[] {
  const others = results.filter(({ action }) => action !== 'CHECK');
  return [...new Map(others.map((result) => [result.service.name, result])).values()];
}

export function loadStep(service: Service): HookStep {
  return { action: 'LOAD', service, hook: 'activate' };
}

export function stopStep(service: Service): HookStep {
  return { action: 'STOP', service, hook: stopHookOf(service) };
}

export function checkStep(service: Service): HookStep {
  return { action: 'CHECK', service, hook: 'check' };
}

export function isConfigured({ service, hook }: HookStep): boolean {
  return hasHook(service, hook);
}
