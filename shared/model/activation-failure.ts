// Defines the activation failure that a node reports and that discovery passes on to the provisioner.

import type { RunId } from './identity.js';

/** A configuration that a node could not activate, and rolled back. */
export interface ActivationFailure {
  /** The run that delivered the configuration. */
  readonly runId: RunId;
  /** A summary line followed by hook output. Untrusted: it may contain control characters. */
  readonly message: string;
  /** True if the node could not restore its files or its workload. */
  readonly rollbackFailed?: boolean | undefined;
}

export const maxActivationMessageBytes = 2_048;

/**
 * Starts the message of a failure whose rollback failed too. The message carries this fact because every version of
 * discovery, the event log and the node records preserves it.
 */
export const rollbackFailedPrefix = 'rollback failed: ';

/** Starts the message instead if only restoring the files failed. */
export const rollbackIncompletePrefix = 'rollback incomplete: ';

/** Returns the reason for a failure's message. After ROLLBACK_FAILED, the node's workload may be down. */
export function activationReason(message = ''): 'ACTIVATION_FAILED' | 'ROLLBACK_FAILED' {
  const hasFailed = message.startsWith(rollbackFailedPrefix) || message.startsWith(rollbackIncompletePrefix);
  return hasFailed ? 'ROLLBACK_FAILED' : 'ACTIVATION_FAILED';
}

/** Starts the message of an update that the node rolled back because it could no longer connect to its site. */
export const cutOffPrefix = 'the node could not connect to its site after the update';

/** Starts the message if the download or the trial of an agent release failed. */
export const upgradeFailedPrefix = 'cannot upgrade the agent';
