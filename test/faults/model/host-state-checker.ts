// Rebuilds the host states of one provisioner instance from its events, and compares them with its scheduler status.

import { type HostState, hostStates } from '../../../services/provisioner/cycle/queue/admission.ts';
import type { SchedulerStatus } from '../../../services/provisioner/cycle/queue/scheduler.ts';
import type { NextState, ProvisioningEvent } from '../../../services/provisioner/model/event.ts';
import type { OutcomeKind } from '../../../services/provisioner/model/outcome.ts';

/** The states that a host may enter after each outcome. */
const allowedNextStates: Readonly<Record<OutcomeKind, readonly NextState[]>> = {
  PROVISIONED: ['HELD'],
  UPGRADED: ['RELEASED'],
  SHUT_DOWN: ['HELD'],
  DEFERRED: ['RELEASED', 'BACKING_OFF'],
  REFUSED: ['BACKING_OFF'],
  UPGRADE_FAILED: ['HELD', 'BACKING_OFF', 'RELEASED'],
  FAILED: ['RELEASED', 'BACKING_OFF'],
  SKIPPED_STALE: ['RELEASED'],
  SUPERSEDED: ['QUEUED', 'HELD', 'BACKING_OFF', 'RELEASED'],
  CANCELLED: ['QUEUED', 'RELEASED'],
};

/** The states in which a host may be when each event occurs. UNKNOWN means that there is no host record. */
const allowedPriorStates = {
  HOST_QUEUED: ['UNKNOWN', 'HELD', 'BACKING_OFF'],
  RUN_STARTED: ['QUEUED'],
  RUN_FINISHED: ['RUNNING'],
} as const;

export class HostStateChecker {
  readonly problems: string[] = [];
  readonly #hosts = new Map<string, HostState>();
  /** Hosts whose run ended with the next state QUEUED or RELEASED, and whose matching event is still due. */
  readonly #announced = new Map<string, NextState>();

  observe(event: ProvisioningEvent): void {
    switch (event.type) {
      case 'HOST_QUEUED':
        this.#expect(event, allowedPriorStates.HOST_QUEUED);
        this.#hosts.set(event.identity, 'QUEUED');
        this.#announced.delete(event.identity);
        return;
      case 'RUN_STARTED':
        this.#expect(event, allowedPriorStates.RUN_STARTED);
        this.#hosts.set(event.identity, 'RUNNING');
        return;
      case 'RUN_FINISHED':
        this.#expect(event, allowedPriorStates.RUN_FINISHED);
        this.#finished(event);
        return;
      case 'HOST_RELEASED':
        if (!this.#hosts.delete(event.identity))
          this.#addProblem(`${event.identity} was released without a host record`);
        this.#announced.delete(event.identity);
        return;
      case 'PROVISION_LOOP':
        if (['UNKNOWN', 'HELD'].includes(this.#stateOf(event.identity))) {
          this.#hosts.set(event.identity, 'BACKING_OFF');
        }
    }
  }

  /** Call this only when the simulation is idle. */
  compare({ hosts, queued, busyWorkers }: SchedulerStatus): void {
    for (const [identity, next] of this.#announced)
      this.#addProblem(`${identity} should be ${next}, but no event followed`);
    for (const state of hostStates) {
      const count = [...this.#hosts.values()].filter((it) => it === state).length;
      if (count !== hosts[state])
        this.#addProblem(`the events show ${count} ${state} hosts, but the status shows ${hosts[state]}`);
    }
    if (queued !== hosts.QUEUED)
      this.#addProblem(`${hosts.QUEUED} hosts are QUEUED, but the queue length is ${queued}`);
    if (busyWorkers !== hosts.RUNNING)
      this.#addProblem(`${hosts.RUNNING} hosts run on ${busyWorkers} workers`);
  }

  /** Lists the known hosts and their states. */
  get summary(): string {
    return [...this.#hosts].map(([identity, state]) => `${identity} ${state}`).join(', ');
  }

  #finished({
    identity,
    outcome,
    reason,
    nextState,
    nextStateMs,
  }: Extract<ProvisioningEvent, { readonly type: 'RUN_FINISHED' }>): void {
    if (!allowedNextStates[outcome].includes(nextState))
      this.#addProblem(`${identity}: ${nextState} follows ${outcome}`);
    const hasReason = outcome === 'FAILED' || outcome === 'UPGRADE_FAILED';
    if (hasReason !== (reason !== '')) this.#addProblem(`${identity}: ${outcome} with reason '${reason}'`);
    if (nextState === 'HELD' || nextState === 'BACKING_OFF') {
      if (!(nextStateMs !== undefined && nextStateMs > 0))
        this.#addProblem(`${identity}: ${nextState} without a duration`);
      this.#hosts.set(identity, nextState);
    } else {
      this.#announced.set(identity, nextState);
    }
  }

  #stateOf(identity: string): HostState | 'UNKNOWN' {
    return this.#hosts.get(identity) ?? 'UNKNOWN';
  }

  #expect(
    event: { readonly type: keyof typeof allowedPriorStates; readonly identity: string },
    states: readonly string[],
  ): void {
    const state = this.#stateOf(event.identity);
    const isAnnounced = this.#announced.has(event.identity);
    if (states.includes(state) || (isAnnounced && event.type === 'HOST_QUEUED')) return;
    this.#addProblem(`${event.identity}: ${event.type} while it is ${state}`);
  }

  #addProblem(problem: string): void {
    if (!this.problems.includes(problem)) this.problems.push(problem);
  }
}
