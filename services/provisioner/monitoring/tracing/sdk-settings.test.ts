import { expect, test } from 'vitest';
import { attributeCountLimitFrom, batchSettingsFrom, samplerFrom } from './sdk-settings.ts';

test.each<[string | undefined, string | undefined, number]>([
  [undefined, undefined, 1],
  [undefined, '0.1', 1],
  ['always_on', '0.1', 1],
  ['parentbased_always_on', undefined, 1],
  ['always_off', undefined, 0],
  ['parentbased_always_off', '1', 0],
  ['traceidratio', '0.1', 0.1],
  [' parentbased_traceidratio ', ' 0.25 ', 0.25],
  ['traceidratio', '0', 0],
  ['traceidratio', undefined, 1],
  ['traceidratio', '', 1],
  ['traceidratio', '10%', 1],
  ['traceidratio', '-1', 1],
  ['traceidratio', '2', 1],
  ['jaeger_remote', '0.1', 1],
])('the sampler %j with the argument %j samples %d of the runs', (name, argument, ratio) => {
  const sampler = samplerFrom({ OTEL_TRACES_SAMPLER: name, OTEL_TRACES_SAMPLER_ARG: argument });
  expect(String(sampler)).toBe(`TraceIdRatioBased{${ratio}}`);
});

test('reads the batch settings, and ignores an invalid one', () => {
  const env = {
    OTEL_BSP_MAX_EXPORT_BATCH_SIZE: '64',
    OTEL_BSP_SCHEDULE_DELAY: '0',
    OTEL_BSP_EXPORT_TIMEOUT: '5s',
  };
  expect(batchSettingsFrom(env)).toEqual({
    maxExportBatchSize: 64,
    scheduledDelayMillis: 0,
    exportTimeoutMillis: 30_000,
  });
});

test("the limit for spans' attributes overrides the general limit", () => {
  const env = { OTEL_ATTRIBUTE_COUNT_LIMIT: '8' };
  expect(attributeCountLimitFrom({})).toBe(128);
  expect(attributeCountLimitFrom(env)).toBe(8);
  expect(attributeCountLimitFrom({ ...env, OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT: '2' })).toBe(2);
});
