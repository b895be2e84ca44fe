// The pino logger for services: JSON lines that include the service and site. Fields with secret names are
// redacted as a second line of defence; callers should still wrap secrets in `Secret`.

import { writeSync } from 'node:fs';
import { isatty } from 'node:tty';
import pino from 'pino';
import pretty from 'pino-pretty';
import { doubleEscapeJson, printableJson } from './printable.js';

/** `event` is a stable snake_case name that operators filter on. */
type LogMethod = <Fields extends { readonly event: string }>(fields: Fields, message: string) => void;

/** The subset of pino that Slipway uses. It makes a line without an `event` a compile error. */
export interface Logger extends Record<LogLevel | 'fatal', LogMethod> {
  child(bindings: Record<string, unknown>, options?: { readonly level: LogLevel }): Logger;
  isLevelEnabled(level: LogLevel): boolean;
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

export interface LoggerOptions {
  readonly service: string;
  readonly site: string;
  readonly level: LogLevel;
  /** `stdout`, or the path of a file to append to. */
  readonly logfile: string;
}

const redacted = '[redacted]';

/** Matched ignoring case, `_` and `-`. */
const secretKeys: ReadonlySet<string> = new Set([
  'authorization',
  'cht',
  'configuration',
  'configurationjson',
  'jwt',
  'keypem',
  'password',
  'privatekey',
  'proof',
  'secret',
  'seed',
  'serverjwt',
  'slipwayproof',
  'token',
]);

/** pino looks up serializers by exact key, so list the spellings that child logger bindings may use. */
const secretBindings = [...secretKeys, 'configuration_json', 'key_pem', 'private_key', 'server_jwt'];

/** The buffer limit while the log cannot be written. */
const maxBufferedBytes = 2 ** 20;

/** Objects nested deeper than this are truncated. */
const maxDepth = 6;

/**
 * Opens the log, pretty-printed if it goes to a terminal. Writes are synchronous: they take microseconds, and no
 * lines are lost on exit.
 *
 * @throws a file system error if the log file cannot be opened
 */
export function createLogger(options: LoggerOptions): pino.Logger {
  return loggerTo(openDestination(options.logfile), options);
}

/** Like {@link createLogger}, but writes to the given stream. */
export function loggerTo(
  destination: pino.DestinationStream,
  options: Omit<LoggerOptions, 'logfile'>,
): pino.Logger {
  return pino(
    {
      level: options.level,
      base: { service: options.service, site: options.site },
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }), log: cleanObject },
      // Logs contain untrusted text from nodes and helpers, and are read on terminals.
      hooks: { streamWrite: printableJson },
      serializers: {
        ...Object.fromEntries(secretBindings.map((key) => [key, () => redacted])),
        // The `log` formatter has already converted errors to objects. pino's serializer would lose their type.
        err: (error: unknown) => error,
      },
    },
    destination,
  );
}

/** A logger that discards everything, for tests. */
export function silentLogger(): Logger {
  return pino({ level: 'silent' });
}

function openDestination(logfile: string): pino.DestinationStream {
  if (logfile !== 'stdout') return openLines(logfile);
  return isatty(1) ? prettyTo(1) : openLines(1);
}

/** Pretty-prints log lines. Control characters are escaped, except for tabs and the line breaks in stack traces. */
export function prettyTo(
  destination: number | NodeJS.WritableStream,
  colorize = true,
): pino.DestinationStream {
  const lines = pretty({ destination, sync: true, colorize, singleLine: true, ignore: 'service,site' });
  return { write: (line) => void lines.write(doubleEscapeJson(line)) };
}

/**
 * A write failure, such as a full disk, must not stop the service. Lines are buffered until writes succeed again
 * and are dropped if the buffer fills. Each outage is reported once on standard error.
 */
function openLines(dest: string | number): pino.DestinationStream {
  const destination = pino.destination({ dest, sync: true, maxLength: maxBufferedBytes });
  let failing = false;
  destination.on('error', (error: Error) => {
    if (!failing) writeToStderr(`the log cannot be written, lines may be lost: ${error.message}\n`);
    failing = true;
  });
  destination.on('write', () => {
    failing = false;
  });
  return destination;
}

function writeToStderr(text: string): void {
  try {
    writeSync(2, text);
  } catch {
    // Standard error is not writable either.
  }
}

function cleanObject(fields: Record<string, unknown>, depth = 0): Record<string, unknown> {
  const cleaned: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(fields)) {
    cleaned[key] = isSecretKey(key) ? redacted : clean(value, depth);
  }
  return cleaned;
}

function clean(value: unknown, depth: number): unknown {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  if (typeof value !== 'object' || value === null) return value;
  if (depth >= maxDepth) return '[deep]';
  if (value instanceof Error) return cleanObject({ ...pino.stdSerializers.err(value) }, depth + 1);
  if (value instanceof Uint8Array) return `[${value.length} bytes]`;
  if (Array.isArray(value)) return value.map((element) => clean(element, depth + 1));
  if ('toJSON' in value && typeof value.toJSON === 'function') return value.toJSON();
  return cleanObject({ ...value }, depth + 1);
}

function isSecretKey(key: string): boolean {
  return secretKeys.has(key) || secretKeys.has(key.toLowerCase().replaceAll(/[-_]/g, ''));
}
