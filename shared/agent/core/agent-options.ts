// What an agent is made of: who it is in this boot, what it holds, and what it needs of the machine.

import type { Logger } from '../../logger.js';
import type { Random } from '../../random.js';
import type { Secret } from '../../secret.js';
import type { NodeStore } from '../state/node-store.js';
import type { AdmissionOptions } from './admission.js';
import type { PendingStop } from './call.js';
import type { NewCsr } from './own-keys.js';
import type { Platform } from './platform.js';

export interface AgentOptions extends AdmissionOptions {
  /** The release of a node that was never upgraded. */
  readonly version: string;
  readonly platform: Platform;
  /** The provisioning token; without one GetJwt is not served. */
  readonly token: Secret | undefined;
  /** Whether settings that do not say so enable provisioning. */
  readonly provisioningByDefault: boolean;
  /** Open already. */
  readonly store: NodeStore;
  /** Rejects with the signal's reason where it is aborted before the turn of this request has come. */
  readonly newCsr: NewCsr;
  readonly random: Random;
  readonly log: Logger;
  /** A stop was accepted and is on disk: the machine is to go down at its time. */
  readonly onStopAccepted: (stop: PendingStop) => void;
  /** An upgrade was accepted and is on disk: a stop will follow, unless it fails. */
  readonly onUpgradeAccepted: () => void;
  /** It failed: the node stays up as it was. */
  readonly onUpgradeFailed: () => void;
  /** A configuration was committed; repeats of one that waits already are not told. */
  readonly onCommitted: () => void;
}
