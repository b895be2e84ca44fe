// Reads a failure's cause from its message. The events and node records that releases before 0.6.0 stored have no other
// cause, and an agent's report may omit it.

import {
  type ActivationCause,
  activationCauses,
  rollbackFailedPrefix,
  rollbackIncompletePrefix,
} from '../../../shared/model/activation-failure.ts';
import type { StepName } from './event.ts';
import type { NodeRecord, RecordedRun, RecordedUpdate } from './node-record.ts';
import type { DeferralCause } from './outcome.ts';

const activationPatterns: readonly (readonly [RegExp, ActivationCause])[] = [
  [new RegExp(`^(?:${rollbackFailedPrefix}|${rollbackIncompletePrefix})`), 'ROLLBACK_FAILED'],
  [/^the node could not connect to its site after the update/, 'CUT_OFF'],
  [/^cannot upgrade the agent/, 'AGENT_UPGRADE_FAILED'],
  [/^agent \S* .*, so agent \S* runs again/, 'AGENT_FELL_BACK'],
];

const deferralPatterns: readonly (readonly [StepName, RegExp, DeferralCause])[] = [
  ['UPDATE_RELEASE', /^the node is downloading its agent: /, 'AGENT_DOWNLOADING'],
  ['ENROL', /^waiting for the JWT issuer: /, 'ISSUER_UNAVAILABLE'],
  ['HELPER', /^no revision of the profiles is in use/, 'NO_REVISION'],
  ['HELPER', /^no profile matches this node/, 'NO_PROFILE'],
  ['ENROL', /^the node key \S+ waits for an operator's approval/, 'APPROVAL_REQUIRED'],
  ['ENROL', /^enrolment is closed/, 'ENROLMENT_CLOSED'],
  ['ENROL', /^cannot use the store/, 'STORE_UNAVAILABLE'],
];

/** Returns the cause that was sent if this release knows it, and otherwise the one in the message. */
export function activationCauseOf(message: string, sent?: string): ActivationCause | undefined {
  const known = activationCauses.find((cause) => cause === sent);
  return known ?? activationPatterns.find(([pattern]) => pattern.test(message))?.[1];
}

/** Returns the run's cause, if it has one or its deferral shows one. */
export function runCauseOf(
  run: Pick<RecordedRun, 'outcome' | 'cause' | 'message' | 'lastStep'>,
): string | undefined {
  const { outcome, cause, message = '', lastStep } = run;
  if (cause !== undefined || outcome !== 'DEFERRED') return cause;
  if (lastStep === 'ISSUE_CERTIFICATES') return 'SIGNER_UNAVAILABLE';
  return deferralPatterns.find(([step, pattern]) => step === lastStep && pattern.test(message))?.[2];
}

/** Adds the missing causes to a record that was just parsed. It changes the record, because a start reads every one. */
export function addCauses(record: NodeRecord): NodeRecord {
  const { run, previousRun, unconfirmedRun, update, renewal, earlierFailure, renewalFailures = [] } = record;
  for (const each of [run, previousRun, unconfirmedRun]) if (each) addRunCauses(each);
  for (const each of [update, renewal, earlierFailure, ...renewalFailures]) if (each) addFailureCause(each);
  set(record, 'cause', recordCauseOf(record));
  if (record.retiredAt !== undefined)
    set(record, 'retiredBy', record.retiredBy ?? /\((.*)\)$/s.exec(record.message)?.[1]);
  return record;
}

function addRunCauses(run: RecordedRun): void {
  set(run, 'cause', runCauseOf(run));
  if (run.activationMessage !== undefined)
    set(run, 'activationCause', activationCauseOf(run.activationMessage, run.activationCause));
}

function addFailureCause(failure: Pick<RecordedUpdate, 'reason' | 'message' | 'failureCause'>): void {
  if (failure.reason === 'ACTIVATION_FAILED')
    set(failure, 'failureCause', activationCauseOf(failure.message, failure.failureCause));
}

/** A record that a member before 0.6.0 has rewritten can have a new reason and message, but the previous failure's cause. */
function recordCauseOf({ reason, message, cause, run, previousRun }: NodeRecord): string | undefined {
  if (reason === 'ACTIVATION_FAILED')
    return activationCauseOf(message, (previousRun ?? run)?.activationCause);
  if (reason !== 'NOT_PROVISIONING') return cause;
  return message === 'the node started with a configuration from elsewhere'
    ? 'CONFIGURED_ELSEWHERE'
    : undefined;
}

function set<T, Key extends keyof T>(target: T, key: Key, value: T[Key]): void {
  if (target[key] !== value) target[key] = value;
}
