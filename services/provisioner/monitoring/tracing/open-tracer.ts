// Enables tracing if the standard OpenTelemetry variables ask for it. The SDK is loaded only then.

import { proxyVariableFor } from '../../../../shared/net/proxy-variables.ts';
import type { Tracer } from '../../model/trace.ts';
import type { TracerOptions } from './otlp-tracer.ts';
import { variableWarnings } from './variables.ts';

/** Returns undefined if tracing is off. */
export async function openTracer(
  env: NodeJS.ProcessEnv,
  options: TracerOptions,
): Promise<Tracer | undefined> {
  const endpoint = tracingEndpoint(env, options.log);
  if (endpoint === undefined) return undefined;
  const { createOtlpTracer } = await import('./otlp-tracer.ts');
  options.log.info({ event: 'tracing_enabled', collector: new URL(endpoint).origin }, 'exporting traces');
  return createOtlpTracer(env, options);
}

/** Returns undefined if tracing is off. Invalid variables turn it off with a warning, so that nodes are still served. */
export function tracingEndpoint(env: NodeJS.ProcessEnv, log: TracerOptions['log']): string | undefined {
  const read = (name: string) => env[name]?.trim() || undefined;
  const exporterSetting = (name: string) =>
    read(`OTEL_EXPORTER_OTLP_TRACES_${name}`) ?? read(`OTEL_EXPORTER_OTLP_${name}`);
  const endpoint = exporterSetting('ENDPOINT');
  const exporter = read('OTEL_TRACES_EXPORTER')?.toLowerCase();
  const isDisabled = read('OTEL_SDK_DISABLED')?.toLowerCase() === 'true' || exporter === 'none';
  if (isDisabled || (endpoint ?? exporter) === undefined) return undefined;
  const problem = problemWith(endpoint ?? '', exporterSetting('PROTOCOL'));
  if (endpoint !== undefined && problem === undefined) {
    const warnings = variableWarnings(env);
    const proxy = proxyVariableFor(new URL(endpoint), env);
    if (proxy !== undefined) warnings.push(`${proxy} is ignored: traces go directly to the collector`);
    for (const warning of warnings) log.warn({ event: 'config_warning' }, warning);
    return endpoint;
  }
  log.warn({ event: 'tracing_disabled' }, `traces are not exported: ${problem}`);
  return undefined;
}

/** The endpoint is not quoted, because it may contain a password. */
function problemWith(endpoint: string, protocol = 'http/protobuf'): string | undefined {
  if (!/^https?:\/\//i.test(endpoint) || !URL.canParse(endpoint)) {
    return 'OTEL_EXPORTER_OTLP_ENDPOINT must be a URL such as http://collector:4318';
  }
  if (protocol === 'grpc') {
    return "OTEL_EXPORTER_OTLP_PROTOCOL is grpc, but only http/protobuf is supported; use the collector's HTTP port, usually 4318";
  }
  return undefined;
}
