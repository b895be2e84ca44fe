// Defines the settings and dependencies of an agent.

import type { Random } from '../../async/random.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { Secret } from '../../trust/secret.ts';
import type { NodeStore } from '../state/node-store.ts';
import type { AdmissionOptions } from './admission.ts';
import type { PendingStop } from './call.ts';
import type { InstallationWatch } from './installation-watch.ts';
import type { NewCsr } from './own-keys.ts';
import type { Platform } from './platform.ts';

export interface AgentOptions extends AdmissionOptions {
  /** The version to report if the node has never been upgraded. */
  readonly version: string;
  readonly platform: Platform;
  /** The provisioning token. Without one, only an enrolled node supports GetJwt. */
  readonly token: Secret | undefined;
  /** True if provisioning stays enabled when the settings do not mention it. */
  readonly provisioningByDefault: boolean;
  /** Must already be open. */
  readonly store: NodeStore;
  /** Undefined unless the node is configured and has a node key. */
  readonly installation?: Pick<InstallationWatch, 'read'> | undefined;
  readonly isRenewalDue?: () => boolean;
  /** Rejects with the signal's reason if the signal is aborted while the request is queued. */
  readonly newCsr: NewCsr;
  readonly random: Random;
  readonly log: Logger;
  /** Called after a stop is accepted and persisted. The owner must end the boot at `stop.at`. */
  readonly onStopAccepted: (stop: PendingStop) => void;
  /** Called after an upgrade is accepted and persisted. A stop follows unless the upgrade fails. */
  readonly onUpgradeAccepted: () => void;
  /** Called if the upgrade fails. The node keeps running its current release. */
  readonly onUpgradeFailed: () => void;
  /** Called after a configuration is committed, but not for a repeat of the one that is already committed. */
  readonly onCommitted: () => void;
  /** Called after a change of the enrolment is persisted. */
  readonly onEnrolmentChanged?: () => void;
}
