// Finds OpenTelemetry variables that would be ignored. The SDK falls back to its defaults without a message.

import { accessSync, constants } from 'node:fs';

type Rule = readonly [name: RegExp, isValid: (value: string) => boolean, advice: string];

const matches = (pattern: RegExp) => (value: string) => pattern.test(value);

/** Names omit `OTEL_`. The first matching rule applies. */
const rules: readonly Rule[] = [
  [/^SDK_DISABLED$/, matches(/^false$/i), 'expected true or false'],
  [/^TRACES_EXPORTER$/, matches(/^otlp$/i), 'expected otlp or none; traces are exported with OTLP'],
  [
    /^PROPAGATORS$/,
    matches(/^tracecontext(, ?baggage)?$/i),
    'only tracecontext is supported, and it is always on',
  ],
  [
    /^TRACES_SAMPLER$/,
    matches(/^(parentbased_)?(always_on|always_off|traceidratio)$/),
    'expected always_on, always_off or traceidratio, optionally after parentbased_; every run is traced',
  ],
  [
    /^TRACES_SAMPLER_ARG$/,
    (value) => Number(value) >= 0 && Number(value) <= 1,
    'expected a number from 0 to 1',
  ],
  [/^RESOURCE_ATTRIBUTES$/, isPairList, 'expected NAME=VALUE,NAME=VALUE with percent-encoded values'],
  [
    /^EXPORTER_OTLP_(TRACES_)?HEADERS$/,
    (value) => isPairList(value, /^[^=]+=[^;]+$/),
    'expected NAME=VALUE,NAME=VALUE with percent-encoded values',
  ],
  [/^EXPORTER_OTLP_(TRACES_)?PROTOCOL$/, matches(/^http\/protobuf$/i), 'only http/protobuf is supported'],
  [/^EXPORTER_OTLP_(TRACES_)?COMPRESSION$/, matches(/^(gzip|none)$/), 'expected gzip or none'],
  [
    /^EXPORTER_OTLP_(TRACES_)?(CERTIFICATE|CLIENT_CERTIFICATE|CLIENT_KEY)$/,
    isReadable,
    'the file cannot be read',
  ],
  [/^EXPORTER_OTLP_(TRACES_)?INSECURE$/, () => false, "the endpoint's scheme decides whether TLS is used"],
  [
    /^EXPORTER_OTLP_(TRACES_)?TIMEOUT$/,
    (value) => Number(value) > 0,
    'expected milliseconds, without a unit',
  ],
  [
    /^BSP_(SCHEDULE_DELAY|EXPORT_TIMEOUT|MAX_EXPORT_BATCH_SIZE)$|^(SPAN_)?ATTRIBUTE_COUNT_LIMIT$/,
    matches(/^\d+$/),
    'expected a whole number, without a unit',
  ],
  // These are honoured, or apply to signals and span parts that Slipway does not have.
  [
    /^(SERVICE_NAME|EXPORTER_OTLP_(TRACES_)?ENDPOINT)$|METRIC|LOGS|LOGRECORD|^BLRP_|EVENT_|LINK_/,
    () => true,
    '',
  ],
  [/^/, () => false, 'the provisioner does not support it'],
];

/** Returns a warning for each variable. It never quotes a value, which may be a credential. */
export function variableWarnings(env: NodeJS.ProcessEnv): string[] {
  return Object.entries(env).flatMap(([name, text]) => {
    const value = text?.trim();
    if (!name.startsWith('OTEL_') || !value) return [];
    const [, isValid, advice] = rules.find(([pattern]) => pattern.test(name.slice('OTEL_'.length))) ?? [];
    if (isValid?.(value) === false) return [`${name} is not honoured: ${advice}`];
    if (name === 'OTEL_TRACES_SAMPLER_ARG' && !env.OTEL_TRACES_SAMPLER?.includes('traceidratio'))
      return [`${name} is not honoured: set OTEL_TRACES_SAMPLER=traceidratio`];
    return [];
  });
}

function isPairList(value: string, pattern = /^[^=]+=[^=]*$/): boolean {
  try {
    decodeURIComponent(value);
    return value.split(',').every((pair) => pair.trim() === '' || pattern.test(pair));
  } catch {
    return false;
  }
}

function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}
