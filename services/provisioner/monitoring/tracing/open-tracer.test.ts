import { expect, it } from 'vitest';
import { loggerTo } from '../../../../shared/telemetry/logger.ts';
import { tracingEndpoint } from './open-tracer.ts';

const endpoint = 'http://collector:4318';

function open(env: NodeJS.ProcessEnv) {
  const warnings: string[] = [];
  const write = (line: string) => void warnings.push(JSON.parse(line).msg);
  const log = loggerTo({ write }, { service: 'test', site: '', level: 'warn' });
  return { endpoint: tracingEndpoint({ OTEL_EXPORTER_OTLP_ENDPOINT: endpoint, ...env }, log), warnings };
}

it.each([
  ['OTEL_SDK_DISABLED', '1'],
  ['OTEL_TRACES_EXPORTER', 'zipkin'],
  ['OTEL_TRACES_SAMPLER', 'jaeger_remote'],
  ['OTEL_TRACES_SAMPLER_ARG', '10%'],
  ['OTEL_TRACES_SAMPLER_ARG', '0.1'],
  ['OTEL_PROPAGATORS', 'b3'],
  ['OTEL_RESOURCE_ATTRIBUTES', 'a=b,c'],
  ['OTEL_EXPORTER_OTLP_HEADERS', 'Authorization: Bearer secret'],
  ['OTEL_EXPORTER_OTLP_PROTOCOL', 'http/json'],
  ['OTEL_EXPORTER_OTLP_TRACES_COMPRESSION', 'zstd'],
  ['OTEL_EXPORTER_OTLP_TIMEOUT', '10s'],
  ['OTEL_EXPORTER_OTLP_CERTIFICATE', '/no/ca.pem'],
  ['OTEL_BSP_MAX_QUEUE_SIZE', '100'],
  ['OTEL_SERVICENAME', 'slipway-east'],
  ['http_proxy', 'http://proxy:3128'],
])('traces, but warns about %s=%s without quoting it', (name, value) => {
  const result = open({ [name]: value });
  expect(result).toEqual({ endpoint, warnings: [expect.stringContaining(name)] });
  expect(result.warnings.join()).not.toContain(value);
});

it('does not warn about variables that apply, are empty or are for other signals', () => {
  const env = {
    OTEL_TRACES_SAMPLER: 'parentbased_traceidratio',
    OTEL_TRACES_SAMPLER_ARG: '0.1',
    OTEL_EXPORTER_OTLP_HEADERS: 'authorization=Basic%20YQ==',
    OTEL_METRICS_EXPORTER: 'none',
    OTEL_PROPAGATORS: '',
  };
  expect(open(env)).toEqual({ endpoint, warnings: [] });
});

it('warns about an exporter without an endpoint, and accepts none in any case', () => {
  expect(open({ OTEL_EXPORTER_OTLP_ENDPOINT: '', OTEL_TRACES_EXPORTER: 'otlp' }).warnings).toHaveLength(1);
  expect(open({ OTEL_TRACES_EXPORTER: 'NONE' })).toEqual({ endpoint: undefined, warnings: [] });
});
