// Defines the activation failure that a node reports and that discovery passes on to the provisioner.

import * as z from 'zod';
import type { RunId } from './identity.ts';

export const activationCauses = [
  'ROLLBACK_FAILED',
  'CUT_OFF',
  // No agent reports it. The provisioner derives it from CUT_OFF.
  'DISCOVERY_DOWN',
  'AGENT_UPGRADE_FAILED',
  'AGENT_FELL_BACK',
] as const;

export type ActivationCause = (typeof activationCauses)[number];

/** A configuration that a node could not activate, and rolled back. */
export interface ActivationFailure {
  /** The run that delivered the configuration. */
  readonly runId: RunId;
  /** A summary line followed by hook output. Untrusted: it may contain control characters. */
  readonly message: string;
  /** True if the node could not restore its files or its workload. */
  readonly rollbackFailed?: boolean | undefined;
  /** Undefined for any other failure, such as that of a hook. */
  readonly cause?: ActivationCause | undefined;
  /** True in a report if the agent knew the value of every secret in its files, and has masked them. */
  readonly secretsMasked?: boolean | undefined;
}

export const maxActivationMessageBytes = 2_048;

/** Starts the message of a failure whose rollback failed too. */
export const rollbackFailedPrefix = 'rollback failed: ';

/** Starts the message instead if only restoring the files failed. */
export const rollbackIncompletePrefix = 'rollback incomplete: ';

/** Returns the reason of a failed activation. After ROLLBACK_FAILED, the node's workload may be down. */
export function activationReason(
  cause: ActivationCause | undefined,
): 'ACTIVATION_FAILED' | 'ROLLBACK_FAILED' {
  return cause === 'ROLLBACK_FAILED' ? cause : 'ACTIVATION_FAILED';
}

/** Reads a cause, and drops one that only a later release knows. */
export const activationCauseSchema = z.enum(activationCauses).optional().catch(undefined);

/** Starts the message for CUT_OFF. */
export const cutOffPrefix = 'the node could not connect to its site after the update';

/** Starts the message for AGENT_UPGRADE_FAILED. */
export const upgradeFailedPrefix = 'cannot upgrade the agent';
