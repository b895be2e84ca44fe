// Defines the process-wide services that the provisioner's components receive.

import type { Clock } from '../../../shared/async/clock.ts';
import type { Random } from '../../../shared/async/random.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { EventSink } from './event.ts';

/** The wiring spreads one such object into the options of each component, which picks the members that it uses. */
export interface Runtime {
  readonly clock: Clock;
  readonly log: Logger;
  readonly random: Random;
  readonly events: EventSink;
  /** Aborted in the phase of the shutdown in which the component must stop its timers and its background work. */
  readonly signal: AbortSignal;
}
