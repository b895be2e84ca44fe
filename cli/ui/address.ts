// Validates the options that decide where the dashboard listens and how users sign in.

import { AddressError, type HostPort, parseHostPort, parseIp } from '../../shared/net/addresses.ts';
import { UsageError } from '../command-error.ts';

/** The options as parsed by Commander. */
export interface AddressOptions {
  /** Undefined or 0 selects a free port. */
  readonly port: number | undefined;
  readonly listen?: string | undefined;
  readonly publicUrl?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly allowActions?: boolean | undefined;
}

export interface Address extends HostPort {
  /** Undefined if the dashboard serves one user, with a random token in its URL. */
  readonly service: Service | undefined;
}

export interface Service {
  readonly tokenFile: string;
  /** Its path ends with a slash. Undefined if browsers connect to the listener. */
  readonly publicUrl: URL | undefined;
  readonly allowActions: boolean;
}

const defaultHost = '127.0.0.1';
/** The characters of `--public-url`. @limit commands Exit code 2. */
const maxUrlLength = 512;

/** @throws UsageError if an option is invalid, or the combination is unsafe or has no effect */
export function resolveAddress(options: AddressOptions): Address {
  const { tokenFile, allowActions = false } = options;
  const { host, port } = parseListen(options);
  const publicUrl = options.publicUrl === undefined ? undefined : parsePublicUrl(options.publicUrl);
  if (!isLoopback(host) && (tokenFile === undefined || publicUrl === undefined)) {
    throw new UsageError(
      `--listen ${host} is not a loopback address, so it needs --token-file and a --public-url that is HTTPS or on loopback`,
    );
  }
  if (tokenFile === undefined) {
    if (publicUrl !== undefined)
      throw new UsageError(
        '--public-url needs --token-file, which keeps the token out of URLs and proxy logs',
      );
    if (allowActions)
      throw new UsageError('--allow-actions needs --token-file; without that, actions are always allowed');
    return { host, port: port ?? 0, service: undefined };
  }
  if (publicUrl !== undefined && port === undefined)
    throw new UsageError('--public-url needs a fixed port to forward to; pass --listen HOST:PORT or --port');
  return { host, port: port ?? 0, service: { tokenFile, publicUrl, allowActions } };
}

/** Browsers resolve every name under localhost to loopback (RFC 6761). */
export function isLoopbackUrl({ hostname }: URL): boolean {
  return isLoopback(withoutBrackets(hostname)) || hostname.endsWith('.localhost');
}

export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}

function isLoopback(host: string): boolean {
  return host.toLowerCase() === 'localhost' || parseIp(host)?.range() === 'loopback';
}

function parseListen({ listen = defaultHost, port }: AddressOptions): {
  host: string;
  port: number | undefined;
} {
  if (/^\d+$/.test(listen))
    throw new UsageError(`--listen ${listen} has no host: write ${defaultHost}:${listen}, or use --port`);
  const hasPort = !/^(?:[\w.-]+|\[.*\])$/.test(listen);
  try {
    const parsed = parseHostPort(hasPort ? listen : `${listen}:${port ?? 0}`);
    if (hasPort && port !== undefined) throw new AddressError(`${listen} has a port, so omit --port`);
    return hasPort ? parsed : { host: parsed.host, port };
  } catch (cause) {
    throw cause instanceof AddressError ? new UsageError(`--listen: ${cause.message}`, { cause }) : cause;
  }
}

function parsePublicUrl(text: string): URL {
  // The messages do not repeat the text, which may contain a password.
  const invalid = (why: string) => new UsageError(`--public-url ${why}`);
  if (text.length > maxUrlLength) throw invalid(`is longer than ${maxUrlLength} characters`);
  if (!/^\s*https?:\/\//i.test(text) || !URL.canParse(text))
    throw invalid('must be an HTTP or HTTPS URL, such as https://slipway.example.net/');
  const url = new URL(text);
  if (url.href !== url.origin + url.pathname)
    throw invalid('must not have a user name, a password, a query or a fragment');
  if (parseIp(withoutBrackets(url.hostname))?.range() === 'unspecified')
    throw invalid('must be the address that browsers open, not a wildcard address');
  if (url.port === '0' && !isLoopbackUrl(url)) throw invalid('may have port 0 only on loopback');
  if (url.protocol === 'http:' && !isLoopbackUrl(url))
    throw invalid('must be HTTPS or on loopback, because the token would cross the network unencrypted');
  if (!url.pathname.endsWith('/')) url.pathname += '/';
  // The path goes into a cookie attribute and into HTML unescaped.
  if (!/^\/(?:[\w.~-]+\/)*$/.test(url.pathname))
    throw invalid('may have only letters, digits and . _ ~ - between the slashes of its path');
  if (url.pathname.startsWith('/api/'))
    throw invalid("must not have a path under /api/, which the dashboard's own requests use");
  return url;
}
