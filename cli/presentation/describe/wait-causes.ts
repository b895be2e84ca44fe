// Describes wait causes as phrases that follow "waiting for".

import { WaitCause } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';

const descriptions: Readonly<Record<WaitCause, string>> = {
  [WaitCause.UNSPECIFIED]: 'an unspecified cause',
  [WaitCause.TURN]: 'a free worker',
  [WaitCause.PAUSED]: 'provisioning to be resumed',
  [WaitCause.NOT_LEADER]: "this provisioner's cluster lease",
  [WaitCause.BREAKER]: 'the helper to recover',
  [WaitCause.HOLD]: 'the hold to end',
  [WaitCause.BACKOFF]: 'the backoff to end',
  [WaitCause.DEFERRED]: 'the deferral to end',
  [WaitCause.SIGHTING]: 'the node to report',
  [WaitCause.NODE]: 'the node',
  [WaitCause.HELPER_SLOT]: 'a free helper slot',
  [WaitCause.HELPER]: 'the helper',
  [WaitCause.CREDENTIALS]: 'usable signing credentials',
  [WaitCause.CONFIRMATION]: 'the node to confirm',
  [WaitCause.UNRECOGNIZED]: 'a cause unknown to this version',
};

export function describeWaitCause(cause: WaitCause): string {
  return descriptions[cause] ?? descriptions[WaitCause.UNRECOGNIZED];
}
