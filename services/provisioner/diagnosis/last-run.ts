// Describes the outcome of a host's last run, with advice for the operator.

import { isNoRevisionMessage } from '../../../shared/grpc/obstacle.js';
import { activationReason } from '../../../shared/model/activation-failure.js';
import { staleAfterIntervals } from '../fleet/staleness.js';
import { isDownloadDeferral } from '../model/agent-upgrade.js';
import type { RecordedRun } from '../model/node-record.js';
import type { OutcomeKind } from '../model/outcome.js';
import { colon, joinSentences } from './format.js';
import { adviceFor } from './remediation.js';

export interface RunDescription {
  readonly summary: string;
  readonly advice?: string | undefined;
}

/** The summary is empty if there is no run or it has not ended. */
export function describeLastRun(run: RecordedRun | undefined): RunDescription {
  if (run?.confirmation === 'ACTIVATION_FAILED') {
    return activationReason(run.activationMessage) === 'ROLLBACK_FAILED' ? rollbackFailed : activationFailed;
  }
  if (run?.outcome !== undefined) return byOutcome[run.outcome](run);
  return run?.confirmation === 'CONFIRMED' ? confirmed : { summary: '' };
}

const confirmed: RunDescription = { summary: 'The last run was confirmed' };

const activationFailed: RunDescription = {
  summary: 'The node rolled back its last configuration because activation failed',
  advice: adviceFor('ACTIVATION_FAILED'),
};

const rollbackFailed: RunDescription = {
  summary: 'The node could neither activate its last configuration nor roll it back',
  advice: adviceFor('ROLLBACK_FAILED'),
};

const byOutcome: Readonly<Record<OutcomeKind, (run: RecordedRun) => RunDescription>> = {
  PROVISIONED: ({ confirmation }) => {
    switch (confirmation) {
      case 'CONFIRMED':
        return confirmed;
      case 'MISSED':
        return {
          summary: 'The node was provisioned but did not confirm in time',
          advice: adviceFor('CONFIRMATION_MISSED'),
        };
      case 'ACTIVATION_FAILED':
        return activationFailed;
      case undefined:
        return { summary: 'The last run succeeded' };
    }
  },
  UPGRADED: ({ message }) => ({
    summary: `The node was upgraded ${message} and restarts; it will be configured once it is back in provisioning mode`,
  }),
  SHUT_DOWN: ({ message }) => ({
    summary: `The helper requested a shutdown${colon(message)}`,
    advice: "Nothing, unless you need the node again. Then change the helper's reply and start the node",
  }),
  DEFERRED: deferred,
  REFUSED: ({ reason, message }) => ({
    summary: `The node was refused: ${reason}${colon(message)}`,
    advice: adviceFor(reason),
  }),
  FAILED: failed,
  UPGRADE_FAILED: failed,
  SKIPPED_STALE: () => ({
    summary: `The run was skipped because the node had not been sighted for ${staleAfterIntervals} intervals`,
    advice:
      'Check that the node is running and reporting to discovery. If the queue is slow, increase workers',
  }),
  SUPERSEDED: ({ message }) => ({
    summary: `The last run was superseded${colon(message)}`,
    advice: 'If this repeats, check why the node keeps rebooting, or look for a second provisioner',
  }),
  CANCELLED: ({ message }) => ({
    summary: `The last run was cancelled${colon(message)}; this does not count as a failure`,
  }),
};

function deferred(run: RecordedRun): RunDescription {
  const why = colon(run.message);
  if (run.lastStep === 'ENROL') return { summary: `The node is not enrolled yet${why}` };
  if (run.lastStep === 'ISSUE_CERTIFICATES') {
    return {
      summary: `The run was deferred because the certificate signer is unavailable${why}`,
      advice: 'Fix the signer. This does not count as a failure of the node, and no restart is needed',
    };
  }
  if (isDownloadDeferral(run.message))
    return { summary: `The run was deferred${why}`, advice: 'Wait for the download' };
  if (isNoRevisionMessage(run.message ?? '')) return { summary: `The run was deferred${why}` };
  return deferredByHelper(run)
    ? {
        summary: `The helper deferred the run${why}`,
        advice: 'Add a profile that matches the node, or check why its profile or the helper defers it',
      }
    : { summary: `The node deferred the run${why}`, advice: "If this persists, check the agent's log" };
}

function failed({ outcome, lastStep, reason, message }: RecordedRun): RunDescription {
  const verb = outcome === 'UPGRADE_FAILED' ? 'failed to upgrade the node' : 'failed';
  const where = lastStep === undefined ? '' : ` at ${lastStep}`;
  return {
    summary: joinSentences(`The last run ${verb}${where}: ${reason}${colon(message)}`),
    advice: adviceFor(reason),
  };
}

/** The helper can only defer in the HELPER step. */
export function deferredByHelper({ lastStep }: RecordedRun): boolean {
  return lastStep === 'HELPER';
}
