// Human-readable messages for HOST_RELEASED events.

import type { ReleaseCause } from '../model/event.js';

export const releaseMessages: Readonly<Record<ReleaseCause, string>> = {
  HOLD_OVER: 'the hold expired; the next sighting admits the node again',
  RUN_FINISHED: 'the run ended without a hold or backoff; the next sighting admits the node again',
  GONE: 'the node shut down, or its lease expired',
  CONFIGURED: 'the node started with a configuration',
  NOT_SIGHTED: 'the node was not sighted recently enough for a retry; the next sighting admits it again',
  QUEUE_FULL: 'the queue was full; a later sighting admits the node when there is room',
  OPERATOR: 'an operator released the host; the next sighting admits the node again',
};
