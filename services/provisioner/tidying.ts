// Tables forget what is old when they are used. After a fleet nobody may use them for weeks, so they are told to, and to
// compress what they keep meanwhile.

import type { Clock, Timer } from '../../shared/clock.js';

/** A part that remembers nodes for a time. */
export interface Remembering {
  tidy(): void;
}

/** Often, so that there is little to do each time. */
const everyMs = 1_000;

/** Has the parts tidy up once a second, until it is cancelled. */
export function keepTidying(clock: Clock, parts: readonly Remembering[]): Timer {
  let timer = clock.setTimer(everyMs, tidy);
  return { cancel: () => timer.cancel() };

  function tidy(): void {
    for (const part of parts) part.tidy();
    timer = clock.setTimer(everyMs, tidy);
  }
}
