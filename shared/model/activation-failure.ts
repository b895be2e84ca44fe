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
