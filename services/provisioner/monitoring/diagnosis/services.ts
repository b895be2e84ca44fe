// Detects the findings about a node's services: those that may not be in the state that its files describe.

import { type Advice, only, step } from '../../../../shared/model/advice.ts';
import { causes } from '../../../../shared/model/causes.ts';
import {
  nodeHooksName,
  type ServiceProblem,
  type UnstoppedService,
} from '../../../../shared/model/installation.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { isUncheckedTarget, rollbackFailedSince, serviceProblemsOf } from '../../model/service-problems.ts';
import type { Detected, Subject } from './subject.ts';

/** The step after a repair by hand. */
export const acknowledge: Advice = [
  only('ENROLLED', step('UPDATE', 'Afterwards, clear this finding with "slipway update NAME --force"')),
  only('NOT_ENROLLED', step('RUN', 'Afterwards, clear this finding with "slipway reprovision NAME --force"')),
];

/** A forced update runs no hook of a service whose files it leaves unchanged. */
const repairByHand = [
  causes.ROLLBACK_FAILED.remedy,
  'Start or reload the service on the node yourself, or stop it if it should not run',
  acknowledge,
];

/** The events show a failed rollback at once and for any agent. The node's own list names the services, and outlasts other updates. */
export function rollbackFailed({ record }: Subject): Detected {
  const { state, update, renewal } = record;
  const reason = 'ROLLBACK_FAILED';
  if (state !== 'CONFIRMED') {
    if (state === 'SHUT_DOWN' || record.reason !== reason) return undefined;
    const advice = [causes[reason].remedy, step('RUN', 'Then run "slipway provision NAME"')];
    const cause = 'could not roll back its configuration';
    return { cause, details: record.message, reason, origin: record.revision, advice };
  }
  const attempt = [update, renewal].find((each) => each?.reason === reason);
  const since = rollbackFailedSince(record);
  const services = servicesWith('NOT_RESTORED', record);
  if (since === undefined && services.length === 0) return undefined;
  const earlier = services.filter(({ runId }) => runId !== attempt?.runId);
  return {
    cause:
      services.length === 0
        ? 'could not roll back, and has activated nothing since'
        : `could not roll back ${services.map(titleOf).join(', ')}`,
    details: [attempt?.message, ...earlier.map(({ message }) => message)].filter(Boolean).join('\n'),
    reason,
    since,
    origin: attempt?.rollout,
    advice: services.length === 0 ? undefined : repairByHand,
  };
}

export function serviceNotStopped({ record }: Subject): Detected {
  return servicesWith('NOT_STOPPED', record).map(({ name, message }) => ({
    cause: `could not stop the dropped service ${name}, which may still be running`,
    details: message,
  }));
}

export function serviceUnverified({ record }: Subject): Detected {
  return servicesWith('UNVERIFIED', record).map((service) => ({
    cause: `does not know the state of ${titleOf(service)}, because a hook was interrupted`,
    details: service.message,
  }));
}

export function targetUnchecked({ record }: Subject): Detected {
  if (!isUncheckedTarget(record)) return undefined;
  return {
    cause: `has yet to answer at ${record.address}, so the state of its services is unknown`,
    details: record.confirmed?.checkFailure,
  };
}

function servicesWith(wanted: ServiceProblem, record: NodeRecord): UnstoppedService[] {
  return serviceProblemsOf(record).filter(({ problem }) => problem === wanted);
}

function titleOf({ name }: UnstoppedService): string {
  return name === nodeHooksName ? 'the workload of its own hooks' : `the service ${name}`;
}
