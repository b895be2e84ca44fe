// Lists the figures that must stay flat during a soak test, with their tolerances.

import { historyGrowthMiB } from '../plan.ts';
import type { Tolerance } from './flatness.ts';

export interface Rule extends Tolerance {
  readonly figure: string;
}

const tenth = 0.1;

/** Returns the rules for a test with the given duration and rate of new nodes per second. */
export function rulesOf(plan: { readonly durationMs: number; readonly rate: number }): Rule[] {
  const historyMiB = historyGrowthMiB(plan);
  // A run takes a few seconds and holds a tunnel and a few timers.
  const inFlight = 10 + 2 * plan.rate;
  return [
    ...processRules('discovery', 0, inFlight),
    ...processRules('provisioner', historyMiB, inFlight),
    rises('provisioner.eventLogMiB', tenth, 8),
    rises('provisioner.processes', 0, 2 + plan.rate),
    rises('discovery.nodes', tenth, 10),
    rises('provisioner.hosts', tenth, 10),
    rises('provisioner.queue', tenth, 10),
    rises('provisioner.eventsLost', 0, 0),
    rises('subscribers.lagP99Ms', 0.5, 100),
    rises('subscribers.behind', tenth, 100),
    falls('provisioner.subscribers', 0, 0),
    // Without this rule, a system that had stopped provisioning would pass.
    falls('confirmedPerSecond', tenth, 0.1 * plan.rate),
  ];
}

function processRules(service: string, historyMiB: number, inFlight: number): Rule[] {
  return [
    rises(`${service}.anonMiB`, tenth, 16 + historyMiB),
    rises(`${service}.heapMiB`, tenth, 16 + historyMiB),
    rises(`${service}.sockets`, tenth, inFlight),
    rises(`${service}.files`, tenth, inFlight),
    rises(`${service}.timers`, tenth, inFlight),
    rises(`${service}.loopLagP99Ms`, 0.5, 20),
  ];
}

function rises(figure: string, share: number, plus: number): Rule {
  return { figure, worse: 'RISES', share, plus };
}

function falls(figure: string, share: number, plus: number): Rule {
  return { figure, worse: 'FALLS', share, plus };
}
