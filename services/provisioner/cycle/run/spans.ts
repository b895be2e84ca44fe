// Ends a run's spans with the codes that describe their results.

import type { CallFailure } from '../../model/node-agent.js';
import type { Span } from '../../model/trace.js';
import type { UpdateOutcome } from './run.js';

/** Ends the span of a run, or of the step that ended it. */
export function endWithOutcome(span: Span | undefined, outcome: UpdateOutcome): void {
  span?.end({ 'slipway.outcome': outcome.kind }, 'reason' in outcome ? outcome.reason : undefined);
}

/** Ends the span of a failed attempt. */
export function endWithFailure(span: Span | undefined, failure: CallFailure): void {
  span?.end({}, 'code' in failure ? failure.code : failure.kind);
}
