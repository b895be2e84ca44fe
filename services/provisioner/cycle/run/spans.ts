// Ends a run's spans with the codes that describe their results.

import type { CallFailure } from '../../model/node-agent.ts';
import type { Span } from '../../model/trace.ts';

/** Ends the span of a run, or of the step that ended it. */
export function endWithOutcome(
  span: Span | undefined,
  outcome: { readonly kind: string; readonly reason?: string },
): void {
  span?.end({ 'slipway.outcome': outcome.kind }, outcome.reason);
}

/** Ends the span of a failed attempt. */
export function endWithFailure(span: Span | undefined, failure: CallFailure): void {
  span?.end({}, 'code' in failure ? failure.code : failure.kind);
}
