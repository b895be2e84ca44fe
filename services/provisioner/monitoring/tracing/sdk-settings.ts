// Reads the OpenTelemetry variables that the SDK leaves to its caller. An invalid value selects the default, and
// variables.ts warns about it.

import { type Sampler, TraceIdRatioBasedSampler } from '@opentelemetry/sdk-trace';

/** Every trace starts in the provisioner, so each `parentbased_` sampler equals the one that it wraps. */
export function samplerFrom(env: NodeJS.ProcessEnv): Sampler {
  const name = env.OTEL_TRACES_SAMPLER?.trim().replace(/^parentbased_/, '');
  if (name === 'always_off') return new TraceIdRatioBasedSampler(0);
  const ratio = name === 'traceidratio' ? numberFrom(env.OTEL_TRACES_SAMPLER_ARG) : undefined;
  return new TraceIdRatioBasedSampler(ratio ?? 1);
}

/** The defaults are those of the OpenTelemetry specification. */
export function batchSettingsFrom(env: NodeJS.ProcessEnv): BatchSettings {
  return {
    maxExportBatchSize: numberFrom(env.OTEL_BSP_MAX_EXPORT_BATCH_SIZE) ?? 512,
    scheduledDelayMillis: numberFrom(env.OTEL_BSP_SCHEDULE_DELAY) ?? 5_000,
    exportTimeoutMillis: numberFrom(env.OTEL_BSP_EXPORT_TIMEOUT) ?? 30_000,
  };
}

interface BatchSettings {
  readonly maxExportBatchSize: number;
  readonly scheduledDelayMillis: number;
  readonly exportTimeoutMillis: number;
}

export function attributeCountLimitFrom(env: NodeJS.ProcessEnv): number {
  return numberFrom(env.OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT) ?? numberFrom(env.OTEL_ATTRIBUTE_COUNT_LIMIT) ?? 128;
}

function numberFrom(text: string | undefined): number | undefined {
  return text?.trim() && Number(text) >= 0 ? Number(text) : undefined;
}
