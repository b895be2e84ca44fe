// Tables forget what is old when they are used. After a fleet nobody may use them for weeks, so they are told to.

import type { Clock, Timer } from '../../shared/clock.js';

/** A part that remembers nodes for a time. */
export interface Remembering {
  forgetOld(): void;
}

const everyMs = 60_000;

/** Has the parts forget what is old once a minute, until it is cancelled. */
export function keepForgetting(clock: Clock, parts: readonly Remembering[]): Timer {
  let timer = clock.setTimer(everyMs, forget);
  return { cancel: () => timer.cancel() };

  function forget(): void {
    for (const part of parts) part.forgetOld();
    timer = clock.setTimer(everyMs, forget);
  }
}
