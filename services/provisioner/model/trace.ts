// Defines the tracing interface that runs use. Spans carry names, numbers and codes, but no messages or node data,
// because those may contain secrets.

import type { Identity, RunId } from '../../../shared/model/identity.ts';

export type SpanAttributes = Readonly<Record<string, string | number>>;

export interface Span {
  /** The W3C Trace Context header that makes this span the parent of a remote one. */
  readonly traceparent: string;
  /** Starts a span for work inside the provisioner. */
  child(name: string): Span;
  /** Starts a span for a call to a node or the helper. */
  call(name: string, attributes?: SpanAttributes): Span;
  /** @param errorType a stable code that marks the span as failed */
  end(attributes?: SpanAttributes, errorType?: string): void;
}

export interface Tracer {
  /** Starts a new trace, which begins with the time that the host spent in the queue. */
  startRun(run: { readonly identity: Identity; readonly runId: RunId; readonly queuedMs: number }): Span;
  /** Exports the remaining spans. Never rejects. */
  close(): Promise<void>;
}
