// Describes the outcome of a host's last run, with advice for the operator.

import { staleAfterIntervals } from '../../fleet/staleness.js';
import type { OutcomeKind } from '../../model/outcome.js';
import type { RunRecord } from '../host-history.js';
import { colon, helpOn, say } from './format.js';

export interface LastWords {
  readonly said: string;
  readonly help?: string | undefined;
}

/** The summary is empty if there is no run or it has not ended. */
export function lastWords(run: RunRecord | undefined): LastWords {
  if (run?.confirmation === 'ACTIVATION_FAILED') return activationFailed;
  return run?.outcome === undefined ? { said: '' } : byOutcome[run.outcome](run);
}

const activationFailed: LastWords = {
  said: 'The activation of its last configuration failed, and the node rolled it back',
  help: "Fix the helper's reply or the node's hooks, then run slipway provision to retry at once",
};

const byOutcome: Readonly<Record<OutcomeKind, (run: RunRecord) => LastWords>> = {
  PROVISIONED: ({ confirmation }) => {
    switch (confirmation) {
      case 'CONFIRMED':
        return { said: 'It is provisioned and has come up' };
      case 'MISSED':
        return {
          said: 'It was configured and has not said in time that it came up',
          help: 'Look at the node’s log; where it is up, see that its agent reaches discovery',
        };
      case 'ACTIVATION_FAILED':
        return activationFailed;
      case undefined:
        return { said: 'It is provisioned' };
    }
  },
  UPGRADED: ({ message }) => ({
    said: `It was upgraded ${message} and restarts; it is configured when it is back in provisioning mode`,
  }),
  SHUT_DOWN: ({ message }) => ({
    said: `The helper wanted it stopped${colon(message)}`,
    help: 'Nothing, unless it is wanted again: then start it, and have the helper answer otherwise',
  }),
  DEFERRED: (run) =>
    deferredByHelper(run)
      ? {
          said: `The helper asked to be asked later${colon(run.message)}`,
          help: 'See why the helper defers it',
        }
      : {
          said: `The node asked to be released${colon(run.message)}`,
          help: 'Where that lasts, look at the agent’s log',
        },
  FAILED: failed,
  UPGRADE_FAILED: failed,
  SKIPPED_STALE: () => ({
    said: `Its turn came when it had not been sighted for ${staleAfterIntervals} intervals`,
    help: 'See that the node runs and reports to discovery; where the queue is slow, raise workers',
  }),
  SUPERSEDED: ({ message }) => ({
    said: `Its last run was superseded${colon(message)}`,
    help: 'Where that repeats, see why the node keeps booting, or which other provisioner works on it',
  }),
  CANCELLED: ({ message }) => ({
    said: `Its last run was cancelled${colon(message)}; nothing is held against the node`,
  }),
};

function failed({ outcome, lastStep, reason, message }: RunRecord): LastWords {
  const how = outcome === 'UPGRADE_FAILED' ? 'did not get the node upgraded' : 'failed';
  const where = lastStep === undefined ? '' : ` at ${lastStep}`;
  return { said: say(`Its last run ${how}${where}: ${reason}${colon(message)}`), help: helpOn(reason) };
}

/** The helper can only defer in the HELPER step. A deferral in any other step comes from the node. */
export function deferredByHelper({ lastStep }: RunRecord): boolean {
  return lastStep === 'HELPER';
}
