// Formats the details column of an event.

import {
  BindingChange,
  type Event,
  type HostQueued,
  type NodeSummary,
  OperatorAction,
  type OperatorCommand,
  QueueCause,
  ReleaseCause,
  type RunFinished,
  type StepFailed,
  type UpdateStarted,
} from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { HostState, Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { shortChange } from '../../../shared/model/change-id.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { credentialName, updateResult } from '../describe/installation.ts';
import { outcomeName } from '../describe/outcomes.ts';
import { shortCommit } from '../describe/revisions.ts';
import { stateName, stepName } from '../describe/states.ts';
import { enumName } from '../text/enum-name.ts';
import { joinLines } from '../text/multiline.ts';
import { formatClock, formatWireDuration } from '../text/time.ts';
import type { View } from '../text/view.ts';

/** Returns an empty string for an event type unknown to this version. */
export function describeEvent({ details, node }: Event, view: View): string {
  if (details === undefined) return '';
  const { $case } = details;
  switch ($case) {
    case 'hostQueued':
      return queued(details.value);
    case 'hostDropped': {
      const { count: dropped, examples } = details.value;
      return `${count(dropped, 'host')} dropped because the queue was full${colon(examples.join(', '))}`;
    }
    case 'hostReleased': {
      const { cause, message } = details.value;
      // The provisioner's message already describes the cause.
      return joinLines(message) || (releaseCauses[cause] ?? enumName(ReleaseCause, cause));
    }
    case 'runStarted': {
      const { address, failuresInARow } = details.value;
      const streak = failuresInARow === 0 ? '' : `, after ${count(failuresInARow, 'failure')} in a row`;
      return `at ${printable(address)}${streak}`;
    }
    case 'stepCompleted': {
      const { step, tries, duration } = details.value;
      return `${stepName(step)} in ${formatWireDuration(duration)}${tries > 1 ? `, ${tries} attempts` : ''}`;
    }
    case 'stepFailed':
      return stepFailed(details.value);
    case 'runFinished':
      return finished(details.value, view);
    case 'nodeConfirmed': {
      const { after, onItsOwnWord, serviceProblems } = details.value;
      const when = after === undefined ? '' : ` ${formatWireDuration(after)} after its run`;
      const names = serviceProblems?.services.map(({ name }) => name).join(', ');
      const problems = names ? `, but these services need attention: ${printable(names)}` : '';
      return `confirmed${when}${onItsOwnWord ? ', self-reported' : ''}${problems}`;
    }
    case 'nodeReconfirmed':
      return details.value.configurationDigest === undefined
        ? `back with its confirmed configuration, at ${printable(details.value.address)}`
        : `the record now follows the run that the node reports, at ${printable(details.value.address)}`;
    case 'addressChanged':
      return printable(`now at ${details.value.address}, was at ${details.value.previousAddress}`);
    case 'nodeChanged':
      return describeNode(node);
    case 'confirmationMissed':
      return `no confirmation within ${formatWireDuration(details.value.timeout)}`;
    case 'activationFailed': {
      const { message, failuresInARow, nextAttemptAt } = details.value;
      const streak = failuresInARow > 1 ? `, ${count(failuresInARow, 'failure')} in a row` : '';
      const next = nextAttemptAt === undefined ? '' : `; next attempt at ${formatClock(nextAttemptAt, view)}`;
      // An event that a release before 0.3.0 stored does not say how the rollback ended.
      const { reason = 'failed' } = details.value;
      const result = reason === 'ACTIVATION_FAILED' ? 'rolled back' : printable(reason);
      return `${result}${streak}${colon(message)}${next}`;
    }
    case 'provisionLoop': {
      const { times, within, until } = details.value;
      const rest = until === undefined ? '' : `; backing off until ${formatClock(until, view)}`;
      return `returned to provisioning mode ${count(times, 'time')} within ${formatWireDuration(within)}${rest}`;
    }
    case 'nodeConflict': {
      const { address, newcomerAddress } = details.value;
      return `identity conflict: kept ${printable(address)}, rejected ${printable(newcomerAddress)}`;
    }
    case 'operatorCommand':
      return commanded(details.value);
    case 'webhookSkipped': {
      const { by, webhook, eventId } = details.value;
      return `event ${printable(eventId)} of webhook ${printable(webhook)} skipped by ${printable(by)}`;
    }
    case 'bindingChanged': {
      const { change, nodeKey, previousNodeKey, by } = details.value;
      const verb = enumName(BindingChange, change).toLowerCase().replace('_', ' ');
      const keys = [nodeKey, previousNodeKey && `was ${previousNodeKey}`].filter((part) => part !== '');
      const cause = change === BindingChange.FORGOTTEN ? ' after silence' : '';
      return `${verb}${by === '' ? cause : ` by ${printable(by)}`}${colon(keys.join(', '))}`;
    }
    case 'rolloutCommand': {
      const { action, by, rollout, operation, nodes } = details.value;
      const verb = action === 'CANCEL_MISSED' ? 'cancel missed updates' : action.toLowerCase();
      return printable(
        `${verb} by ${by}: ${operation.toLowerCase()} of ${count(nodes, 'node')}, rollout ${rollout}`,
      );
    }
    case 'operatorAdded': {
      const { holder, role, by, keyHash } = details.value;
      return printable(`${holder || 'a key'} given the ${role} role by ${by}: ${keyHash}`);
    }
    case 'operatorRevoked': {
      const { holder, by, keyHash } = details.value;
      return printable(`${holder || 'a key'} revoked by ${by}: ${keyHash}`);
    }
    case 'profilesPublished': {
      const { revision, commit, by, change } = details.value;
      const published = `revision ${shortRevision(revision)}${commit && ` (commit ${shortCommit(commit)})`}`;
      return printable(
        change ? `change ${shortChange(change)} by ${by}: ${published}` : `${published} by ${by}`,
      );
    }
    case 'changeUndone': {
      const { change, revision, by, automatic } = details.value;
      const how = automatic ? `of ${by} undone automatically` : `undone by ${by}`;
      return printable(`change ${shortChange(change)} ${how}: back to revision ${shortRevision(revision)}`);
    }
    case 'secretSet':
    case 'secretDeleted': {
      const { by, name, node } = details.value;
      return printable(`by ${by}: ${name}${node === '' ? '' : ` for ${node}`}`);
    }
    case 'tokenIssued':
    case 'tokenRevoked':
      return printable(`by ${details.value.by}: ${details.value.fingerprint}`);
    case 'hookOutputRequest':
    case 'storeExported':
    case 'enrolmentOpened':
      return `by ${printable(details.value.by)}`;
    case 'updateStarted': {
      const { renewal, force, allowRemoval, by } = details.value;
      return renewal
        ? describeRenewal(details.value)
        : `update${force ? ' --force' : ''}${allowRemoval ? ' --allow-removal' : ''} by ${printable(by)}`;
    }
    case 'updateFinished': {
      const { renewal, reason, message } = details.value;
      return `${runKind(renewal)} ${updateResult(details.value)}${colon(reason)}${colon(message)}`;
    }
    case 'updateConfirmed':
      return `${runKind(details.value.renewal)} confirmed`;
    case 'updateFailed': {
      const { renewal, reason, message } = details.value;
      return `${runKind(renewal)} failed: ${printable(reason)}${colon(message)}`;
    }
    case 'paused':
    case 'resumed': {
      const { by, message } = details.value;
      return [by === '' ? '' : `by ${printable(by)}`, joinLines(message)]
        .filter((part) => part !== '')
        .join(': ');
    }
    // The provisioner does not emit these two.
    case 'leaderWon':
    case 'leaderLost':
      return '';
    case 'problemStarted':
      return joinLines(`${details.value.severity} ${details.value.kind}: ${details.value.message}`);
    case 'problemEnded':
      return printable(`${details.value.kind}: ${details.value.subject}`);
    case 'breakerOpened': {
      const { failures, reason, message } = details.value;
      return `runs are suspended because the helper failed ${count(failures, 'time')} in a row: ${printable(reason)}${colon(message)}`;
    }
    case 'breakerClosed':
      return `the helper recovered after ${formatWireDuration(details.value.after)}`;
  }
}

function describeNode(node: NodeSummary | undefined): string {
  if (node === undefined) return '';
  if (node.deleted) return 'the record was deleted';
  const { state, reason, profile, version } = node;
  const parts = [state, reason, profile && `profile ${profile}`, version && `version ${version}`];
  return printable(parts.filter((part) => part !== '').join(', '));
}

function describeRenewal({ credentials, cause }: UpdateStarted): string {
  const names = credentials.map((id) => credentialName(id)).join(' and ');
  return `renewal${names && ` of the ${names}`}${colon(cause ?? '')}`;
}

function runKind(isRenewal: boolean): string {
  return isRenewal ? 'renewal' : 'update';
}

function commanded({ action, by, force, unsettled }: OperatorCommand): string {
  const command = `${enumName(OperatorAction, action).toLowerCase().replace('_', ' ')}${force ? ' --force' : ''}`;
  return `${command} by ${printable(by)}${unsettled ? '; the result is unknown' : ''}`;
}

function queued({ cause, address, unexpectedReturn, requestedBy }: HostQueued): string {
  const note = unexpectedReturn ? ' (was confirmed, and returned without a request)' : '';
  const why =
    requestedBy === undefined
      ? (queueCauses[cause] ?? enumName(QueueCause, cause)) + note
      : `reprovisioned by ${printable(requestedBy)}`;
  return address === '' ? why : `${why}, at ${printable(address)}`;
}

function stepFailed({ step, attempt, code, reason, message, willRetry, duration }: StepFailed): string {
  // The message of a failed call already starts with its code.
  const why = [message.startsWith(`${code}: `) ? '' : code, reason]
    .filter((part) => part !== '')
    .map(printable);
  const took = duration === undefined ? '' : ` after ${formatWireDuration(duration)}`;
  const summary = `${stepName(step)}, attempt ${attempt}${took}: ${[why.join(' '), joinLines(message)].filter((part) => part !== '').join(': ')}`;
  return willRetry ? `${summary}; will retry` : summary;
}

function finished(run: RunFinished, view: View): string {
  const { duration, message, nextState, nextStateUntil, failuresInARow, unsettled } = run;
  const until = nextStateUntil === undefined ? '' : ` until ${formatClock(nextStateUntil, view)}`;
  const next = nextState === HostState.UNSPECIFIED ? '' : `; then ${stateName(nextState)}${until}`;
  const isStreak = failuresInARow > 1 && run.outcome !== Outcome.REFUSED;
  const streak = isStreak ? `, ${count(failuresInARow, 'failure')} in a row` : '';
  const unsettledNote = unsettled ? ', unsettled' : '';
  return `${outcomeName(run)} in ${formatWireDuration(duration)}${unsettledNote}${streak}${colon(message)}${next}`;
}

const queueCauses: Readonly<Record<QueueCause, string>> = {
  [QueueCause.UNSPECIFIED]: 'queued',
  [QueueCause.ADMITTED]: 'sighted',
  [QueueCause.NEW_BOOT]: 'new boot',
  [QueueCause.RETRIED]: 'backoff ended',
  [QueueCause.CANCELLED]: 'previous run was cancelled',
  [QueueCause.OPERATOR]: 'requested by an operator',
  [QueueCause.SUPERSEDED]: 'previous run was superseded',
  [QueueCause.UNRECOGNIZED]: 'queued',
};

const releaseCauses: Readonly<Record<ReleaseCause, string>> = {
  [ReleaseCause.UNSPECIFIED]: 'released',
  [ReleaseCause.HOLD_OVER]: 'hold ended',
  [ReleaseCause.RUN_FINISHED]: 'run finished',
  [ReleaseCause.GONE]: 'the node shut down or its lease expired',
  [ReleaseCause.CONFIGURED]: 'the node started with a configuration',
  [ReleaseCause.NOT_SIGHTED]: 'the last sighting was stale',
  [ReleaseCause.QUEUE_FULL]: 'the queue is full',
  [ReleaseCause.OPERATOR]: 'requested by an operator',
  [ReleaseCause.LEADERSHIP_LOST]: 'released',
  [ReleaseCause.UNRECOGNIZED]: 'released',
};

function colon(text: string): string {
  return text === '' ? '' : `: ${joinLines(text)}`;
}
