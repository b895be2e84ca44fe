// Passes the discovery watches' messages to the metrics, the staleness policy, the log, the enrolment switch and the intake.

import type { NodeEvent } from '../../model/node-event.ts';
import { isCheckIn } from '../../model/node-event.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { StalenessPolicy } from '../queue/staleness.ts';
import type { SightingsOptions } from '../sightings/sightings.ts';
import { watchLog } from '../sightings/watch-log.ts';

export interface WatchListenerOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly onEvent: (event: NodeEvent) => void;
  readonly enrolmentSwitch: { sighted(event: NodeEvent): void };
  readonly onReadinessChange: () => void;
  readonly meters: { sighted(type: NodeEvent['type'] | 'INVALID'): void };
  readonly staleness: StalenessPolicy;
}

export function watchListener(options: WatchListenerOptions): SightingsOptions['listener'] {
  const { onEvent, enrolmentSwitch, onReadinessChange, meters, staleness, clock, log } = options;
  const discoveryLog = watchLog(log, clock);
  return {
    event: (event) => {
      if (!isCheckIn(event)) meters.sighted(event.type);
      enrolmentSwitch.sighted(event);
      onEvent(event);
    },
    skipped: (discovery, why) => {
      meters.sighted('INVALID');
      discoveryLog.skipped(discovery, why);
    },
    synced: (discovery, intervalMs, address) => {
      staleness.synced(address ?? discovery, intervalMs);
      discoveryLog.synced(discovery, intervalMs, address);
      onReadinessChange();
    },
    lost: (discovery, why, wasSynced, address) => {
      staleness.lost(address ?? discovery);
      discoveryLog.lost(discovery, why, wasSynced, address);
      onReadinessChange();
    },
    removed: (discovery, address) => {
      staleness.removed(address);
      discoveryLog.removed(discovery, address);
      onReadinessChange();
    },
  };
}
