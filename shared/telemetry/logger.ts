// The pino logger for services: JSON lines that include the service and site. Fields with secret names are
// redacted as a second line of defence; callers should still wrap secrets in `Secret`.

import { fstatSync } from 'node:fs';
import pino from 'pino';
import { messageOf } from '../errors.ts';
import { loadPinoPretty } from '../on-demand-libraries.ts';
import { LogWriter, logFile, standardStream } from './log-writer.ts';
import { doubleEscapeJson, printableJson } from './printable.ts';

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
  /** `stdout`, `stderr`, or the path of a file to append to. */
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

/** Objects nested deeper than this are truncated. */
const maxDepth = 6;

/** The log of a whole process. */
export interface ProcessLogger extends pino.Logger {
  /** Opens the log file again, after it was rotated. Keeps the previous file if that fails. */
  reopen(): void;
  /** True if text written to stderr would land among the JSON lines, as after `2>&1`. */
  readonly sharesStderr: boolean;
}

/**
 * Opens the log, pretty-printed if it goes to a terminal. A line is written at once if possible. A stalled reader
 * or a full disk never blocks the process: lines are buffered, and are dropped and counted if the buffer fills.
 *
 * @throws a file system error if the log file cannot be opened
 */
export function createLogger(options: LoggerOptions): ProcessLogger {
  const { logfile } = options;
  const isStandard = logfile === 'stdout' || logfile === 'stderr';
  const target = isStandard ? standardStream(logfile) : logFile(logfile);
  const writer = new LogWriter(target, (dropped) =>
    log.warn(
      { event: 'log_lines_dropped', dropped },
      `${dropped} log lines were dropped because the log could not be written`,
    ),
  );
  process.once('exit', () => writer.flushAtExit());
  const log = loggerTo(isStandard && process[logfile].isTTY ? prettyTo(writer) : writer, options);
  const reopen = () => {
    try {
      target.reopen();
    } catch (error) {
      log.error(
        { event: 'log_reopen_failed' },
        `cannot reopen the log file, so the previous one stays in use: ${messageOf(error)}`,
      );
    }
  };
  const [out, err] = [fstatSync(logfile === 'stderr' ? 2 : 1), fstatSync(2)];
  const sharesStderr = isStandard && !process.stderr.isTTY && out.dev === err.dev && out.ino === err.ino;
  return Object.assign(log, { reopen, sharesStderr });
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

/** Pretty-prints log lines. Control characters are escaped, except for tabs and the line breaks in stack traces. */
export function prettyTo(destination: pino.DestinationStream, colorize = true): pino.DestinationStream {
  const format = loadPinoPretty().prettyFactory({ colorize, singleLine: true, ignore: 'service,site' });
  return { write: (line) => destination.write(format(doubleEscapeJson(line))) };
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
