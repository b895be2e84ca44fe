// Provides zod field types for settings. Their error messages show the expected and the actual value.

import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import * as z from 'zod';
import { AddressError, parseHostPort } from '../net/addresses.ts';
import { parseCidr } from '../net/dial-policy.ts';
import { defaultPorts, tryNormaliseAddress, withoutPrefixLength } from '../net/typed-address.ts';
import { Secret } from '../trust/secret.ts';
import { describeKind, expectedButGot } from './describe.ts';
import { DurationError, durationMs, formatDuration } from './durations.ts';
import { misplacedContent } from './misplaced.ts';
import { suggestion } from './nearest.ts';
import type { ResolveIn } from './paths.ts';

/** Returns a zod error callback that reports the expected and the actual value. */
function expecting(expected: string): (issue: { readonly input?: unknown }) => string {
  return ({ input }) => expectedButGot(expected, input);
}

/**
 * A duration such as `30s`, `1m30s` or `7d`, converted to milliseconds. Write defaults in the same form:
 * `duration().prefault('1m')`.
 */
export function duration(bounds: { readonly min?: string; readonly max?: string } = {}) {
  const expected = 'a duration such as 30s, 1m30s or 7d';
  const error = ({ input }: { readonly input?: unknown }) => {
    const hint = typeof input === 'number' ? ` (it has no unit: ${input}s is seconds)` : '';
    return expectedButGot(expected, input) + hint;
  };
  return z
    .string({ error })
    .meta({ format: 'duration', ...bounds })
    .transform((text, context) => {
      const problem = (message: string) => {
        context.addIssue({ code: 'custom', message });
        return z.NEVER;
      };
      try {
        const ms = durationMs(text);
        if (bounds.min !== undefined && ms < durationMs(bounds.min)) {
          return problem(`expected a duration of at least ${bounds.min}, got ${formatDuration(ms)}`);
        }
        if (bounds.max !== undefined && ms > durationMs(bounds.max)) {
          return problem(`expected a duration of at most ${bounds.max}, got ${formatDuration(ms)}`);
        }
        return ms;
      } catch (error) {
        if (error instanceof DurationError) return problem(error.message);
        throw error;
      }
    });
}

/** A non-empty string, trimmed. `description` appears in error messages, for example `a command`. */
export function text(description = 'a string', pattern = /./s) {
  const error = expecting(description);
  return z.string({ error }).trim().regex(pattern, { error });
}

/** An integer within inclusive bounds. */
export function wholeNumber(min = 0, max = Number.MAX_SAFE_INTEGER) {
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  const error = ({ input }: { readonly input?: unknown }) => {
    const hint = typeof input === 'string' && /^\d+$/.test(input) ? ' (write it without quotes)' : '';
    return expectedButGot(`a whole number ${range}`, input) + hint;
  };
  return z.number({ error }).int({ error }).min(min, { error }).max(max, { error });
}

/** A TCP port to listen on. Each setting defines the meaning of 0. */
export function port() {
  return wholeNumber(0, 65_535);
}

/** A strict boolean: `yes`, `1` and `"true"` are rejected. */
export function flag() {
  return z.boolean();
}

/** The address of a peer, converted to `host:port`. Without `defaultPort`, the port is required. */
export function hostPort(defaultPort?: number) {
  const expected = 'host:port such as 10.0.0.1:7410, node.example.net:7410 or [::1]:7410';
  return z.string({ error: expecting(expected) }).transform((value, context) => {
    const address = tryNormaliseAddress(value, defaultPort);
    if (typeof address === 'string') return address;
    context.addIssue({ code: 'custom', message: `expected ${expected}: ${address.message}` });
    return z.NEVER;
  });
}

/** One or more addresses of peers, as a list or separated by commas. */
export function hostPorts(defaultPort: number) {
  const split = (item: unknown) =>
    typeof item === 'string' && /[^\s,]/.test(item)
      ? item.split(/[\s,]+/).filter((part) => part !== '')
      : [item];
  return z.preprocess(
    (value) => (value === undefined || value === null ? value : [value].flat().flatMap(split)),
    listOf(hostPort(defaultPort)).min(1),
  );
}

/** A host to listen on. An IPv6 address may be in brackets, which are removed. */
export function listenHost() {
  const expected = 'a host name or an IP address';
  return text(expected).transform((value, context) => {
    const host = value.replace(/^\[(.*)\]$/, '$1');
    if (isIP(host) !== 0 || /^[\w.-]+$/.test(host)) return host;
    context.addIssue({
      code: 'custom',
      message: expectedButGot(`${expected}, without a scheme or a port`, value),
    });
    return z.NEVER;
  });
}

/** A listen address. Like {@link hostPort}, but port 0 selects a free port. */
export function listenAddress() {
  return validatedAddress('an address to listen on such as 0.0.0.0:7410 or [::]:7410', parseHostPort);
}

/** A CIDR range such as `10.0.0.0/8`, or a single address. The value stays a string. */
export function network() {
  return validatedAddress('a network such as 10.0.0.0/8 or fd00::/8', parseCidr);
}

/** A path. Relative paths are resolved against the folder of the configuration file. */
export function path() {
  return resolving('a path', (folder, value) => resolve(folder, value));
}

/** The path of a file or directory with secrets. Commands keep it out of git and out of published profiles. */
export function secretPath() {
  return path().meta({ holdsSecrets: true });
}

/**
 * A string that may be a path. `resolveIn` runs before validation. It must make paths absolute and return
 * other values unchanged.
 */
export function resolving(description: string, resolveIn: ResolveIn) {
  const error = expecting(description);
  return z.string({ error }).min(1, { error }).superRefine(rejectInlineContent).meta({ resolveIn });
}

/** Rejects a key or token given in place of a path. A later file error would print it. */
function rejectInlineContent(value: string, context: z.RefinementCtx): void {
  const content = misplacedContent(value);
  if (content === undefined) return;
  const message = `expected a path, got ${content}; save it to a file and set that file's path`;
  context.addIssue({ code: 'custom', message });
}

const listFileName = /\/|\.(?:txt|csv|tsv|list|lst|ini|conf|cfg|json|ya?ml)$/i;

/**
 * An agent's address, converted to `host:port`, or the path of a file that lists such addresses. A malformed
 * address is returned unchanged.
 */
export function hostPortOrFile() {
  return resolving('host:port, or the path of a file of them', (folder, value, warn) => {
    const file = resolve(folder, value);
    if (tryNormaliseAddress(value) === value) return value;
    const isUrl = value.includes('://');
    const isNamedLikeFile = listFileName.test(withoutPrefixLength(value));
    if (!isUrl && (existsSync(file) || isNamedLikeFile)) return file;
    const address = tryNormaliseAddress(withoutPrefixLength(value), defaultPorts.agent);
    if (typeof address !== 'string') return value.includes(':') ? value : file;
    if (isIP(value) === 0 && !/[:/]/.test(value))
      warn(
        `there is no file ${file}, so ${value} is treated as a host; write ${address} if that is intended`,
      );
    return address;
  });
}

/** The path of a token verification key, or an ed25519 public key as 64 hex digits. */
export function verificationKey() {
  return resolving('the path of a key file, or 64 hex digits', (folder, value) => {
    const file = resolve(folder, value);
    return looksLikeHexKey(value) && !existsSync(file) ? value : file;
  });
}

/** One of a fixed set of strings. The error message suggests the closest match. */
export function enumOf<const Values extends readonly [string, ...string[]]>(values: Values) {
  return z.enum(values, {
    error: ({ input }) => {
      const hint = typeof input === 'string' ? suggestion(input, values) : '';
      return expectedButGot(`one of ${values.join(', ')}`, input) + hint;
    },
  });
}

/** A list. In an environment variable, items are separated by commas. */
export function listOf<Item extends z.ZodType>(item: Item) {
  // Show only the type, because the list may contain secrets.
  return z.array(item, { error: ({ input }) => expectedButGot('a list', input, describeKind(input)) });
}

/** A non-empty list. A single item may be written without list syntax. */
export function oneOrList<Item extends z.ZodType>(item: Item) {
  return z.preprocess(
    (value) => (Array.isArray(value) || value === undefined || value === null ? value : [value]),
    listOf(item).min(1),
  );
}

/** A secret string, trimmed. Error messages never show it. */
export function secret() {
  const error = ({ input }: { readonly input?: unknown }) => {
    const hint = typeof input === 'number' ? ' (put it in quotes)' : '';
    return expectedButGot('a string', input, describeKind(input)) + hint;
  };
  return z
    .string({ error })
    .trim()
    .min(1, { error })
    .meta({ format: 'secret' })
    .transform((value) => new Secret(value));
}

type Widened<T> = T extends boolean ? boolean : T extends number ? number : string;

/**
 * A setting for a feature that this version does not support. Only the default value is accepted.
 *
 * @param description names the feature in the error message
 */
export function unsupportedSetting(
  initial: undefined,
  description: string,
): z.ZodOptional<z.ZodType<undefined>>;
export function unsupportedSetting<const T extends string | number | boolean>(
  initial: T,
  description: string,
): z.ZodDefault<z.ZodType<Widened<T>>>;
export function unsupportedSetting(
  initial: string | number | boolean | undefined,
  description: string,
): z.ZodType {
  const expected = initial === undefined ? 'leave it out' : `leave it out, or ${JSON.stringify(initial)}`;
  const error = `${description} is not available in this version; ${expected}`;
  if (initial === undefined) return z.undefined({ error }).optional();
  return z.literal(initial, { error }).default(initial);
}

/** A string validated by `check`, which throws an AddressError if the value is invalid. */
function validatedAddress(expected: string, check: (value: string) => void) {
  return z.string({ error: expecting(expected) }).superRefine((value, context) => {
    try {
      check(value);
    } catch (error) {
      if (!(error instanceof AddressError)) throw error;
      context.addIssue({ code: 'custom', message: `expected ${expected}: ${error.message}` });
    }
  });
}

/** Also matches hex of the wrong length, so that it is reported as a bad key and not as a missing file. */
function looksLikeHexKey(value: string): boolean {
  return /^\s*[0-9a-fA-F]{32,}\s*$/.test(value);
}
