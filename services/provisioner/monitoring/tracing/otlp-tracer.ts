// Implements the tracer with the OpenTelemetry SDK, and exports spans over OTLP/HTTP.

import {
  type Span as OtelSpan,
  type Tracer as OtelTracer,
  ROOT_CONTEXT,
  SpanKind,
  type SpanOptions,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import {
  defaultResource,
  detectResources,
  envDetector,
  resourceFromAttributes,
} from '@opentelemetry/resources';
import { BatchSpanProcessor, type SpanExporter, TracerProvider } from '@opentelemetry/sdk-trace';
import { ThrottledWarning } from '../../../../shared/telemetry/throttled-warning.ts';
import { productVersion } from '../../../../shared/telemetry/version.ts';
import type { Runtime } from '../../model/runtime.ts';
import type { Span, SpanAttributes, Tracer } from '../../model/trace.ts';
import { attributeCountLimitFrom, batchSettingsFrom, samplerFrom } from './sdk-settings.ts';

export interface TracerOptions extends Pick<Runtime, 'clock' | 'log'> {
  readonly site: string;
  /** This provisioner's instance ID. */
  readonly instance: string;
}

/** About 700 runs. Further spans are dropped while the collector is slow. */
const maxQueueSize = 16_384;
/** An unreachable collector delays shutdown by at most this time. */
const closeTimeoutMs = 2_000;

/** Creates the tracer. The SDK reads the exporter's and the resource's variables from the process's environment. */
export function createOtlpTracer(env: NodeJS.ProcessEnv, options: TracerOptions): Tracer {
  const { site, instance, clock } = options;
  const service = resourceFromAttributes({
    'service.name': 'slipway-provisioner',
    'service.version': productVersion(),
    'service.instance.id': instance,
    'slipway.site': site,
  });
  const exporter = loggingFailures(new OTLPTraceExporter(), options);
  const provider = new TracerProvider({
    resource: defaultResource()
      .merge(service)
      .merge(detectResources({ detectors: [envDetector] })),
    sampler: samplerFrom(env),
    spanLimits: { attributeValueLengthLimit: 256, attributeCountLimit: attributeCountLimitFrom(env) },
    spanProcessors: [new BatchSpanProcessor({ exporter, maxQueueSize, ...batchSettingsFrom(env) })],
  });
  const tracer = provider.getTracer('slipway', productVersion());
  return {
    startRun: ({ identity, runId, queuedMs }) => {
      // One offset per trace keeps its spans nested even if the wall clock jumps.
      const offset = clock.now() - clock.monotonic();
      const now = () => offset + clock.monotonic();
      const startTime = now() - queuedMs;
      const attributes = { 'slipway.identity': identity, 'slipway.run_id': runId };
      const root = tracer.startSpan('provision', { attributes, startTime }, ROOT_CONTEXT);
      tracer.startSpan('queue', { startTime }, trace.setSpan(ROOT_CONTEXT, root)).end(now());
      return new SdkSpan(tracer, root, now);
    },
    close: () =>
      new Promise((resolve) => {
        clock.setTimer(closeTimeoutMs, resolve);
        provider.shutdown().then(resolve, () => resolve());
      }),
  };
}

class SdkSpan implements Span {
  readonly #tracer: OtelTracer;
  readonly #span: OtelSpan;
  readonly #now: () => number;

  constructor(tracer: OtelTracer, span: OtelSpan, now: () => number) {
    this.#tracer = tracer;
    this.#span = span;
    this.#now = now;
  }

  get traceparent(): string {
    const { traceId, spanId, traceFlags } = this.#span.spanContext();
    return `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, '0')}`;
  }

  child(name: string): Span {
    return this.#start(name, {});
  }

  call(name: string, attributes: SpanAttributes = {}): Span {
    return this.#start(name, { kind: SpanKind.CLIENT, attributes });
  }

  end(attributes: SpanAttributes = {}, errorType?: string): void {
    this.#span.setAttributes(attributes);
    if (errorType !== undefined) {
      this.#span.setAttribute('error.type', errorType).setStatus({ code: SpanStatusCode.ERROR });
    }
    this.#span.end(this.#now());
  }

  #start(name: string, options: SpanOptions): Span {
    const parent = trace.setSpan(ROOT_CONTEXT, this.#span);
    const span = this.#tracer.startSpan(name, { ...options, startTime: this.#now() }, parent);
    return new SdkSpan(this.#tracer, span, this.#now);
  }
}

/** Wraps the exporter to log its failures, which the SDK would discard. */
function loggingFailures(exporter: SpanExporter, { clock, log }: TracerOptions): SpanExporter {
  const warning = new ThrottledWarning(clock, (message) =>
    log.warn({ event: 'trace_export_failed' }, message),
  );
  return {
    export: (spans, done) =>
      exporter.export(spans, (result) => {
        const { error } = result;
        if (error !== undefined) {
          const cause = describe(error);
          warning.record((batches) => `cannot export traces (batches dropped: ${batches}): ${cause}`);
        }
        done(result);
      }),
    shutdown: () => exporter.shutdown(),
  };
}

function describe(error: Error): string {
  const code = 'code' in error ? String(error.code) : error.name;
  // Node.js quotes the invalid header name, which contains the credential if it was written as `NAME: VALUE`.
  if (code === 'ERR_INVALID_HTTP_TOKEN')
    return 'OTEL_EXPORTER_OTLP_HEADERS must have the form NAME=VALUE,NAME=VALUE';
  return error.message || code;
}
