// Parses and formats host:port pairs and IP addresses.

import { isIP } from 'node:net';
import ipaddr from 'ipaddr.js';
import { quote } from '../text.ts';

/** An invalid address. The message can be shown to users. */
export class AddressError extends Error {
  override readonly name = 'AddressError';
}

export interface HostPort {
  /** Host name or IP address; IPv6 without brackets. */
  readonly host: string;
  readonly port: number;
}

const hostNamePattern =
  /^(?=.{1,253}$)[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?(?:\.[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?)*\.?$/i;

/**
 * Parses `host:port`, with IPv6 in brackets. Port 0 is accepted because listeners use it for any free port;
 * callers that dial must reject it.
 *
 * @throws AddressError
 */
export function parseHostPort(text: string): HostPort {
  if (/[^\0-\x7f]/.test(text))
    throw new AddressError(`${quote(text)} has a non-ASCII character, which may be invisible`);
  const [, written = '', portText] = /^(.*?)(?::([^:\]]*))?$/s.exec(text) ?? [];
  if (isIpv6(written) || isIpv6(text)) {
    throw new AddressError(
      `${quote(text)} is ambiguous: write an IPv6 address in brackets, as in [::1]:7410`,
    );
  }
  const bracketed = /^\[(.*)\]$/s.exec(written)?.[1];
  const host = bracketed ?? written;
  if (host === '') {
    throw new AddressError(`${quote(text)} has no host: write host:port, as in 0.0.0.0:7410`);
  }
  if (bracketed === undefined ? !isHost(host) : !isIpv6(host)) {
    const expected = bracketed === undefined ? 'host name or IP address' : 'IPv6 address without a zone';
    throw new AddressError(`${quote(text)} is not a valid ${expected}: write one host:port`);
  }
  if (portText === undefined) throw new AddressError(`${quote(text)} has no port: write host:port`);
  return { host, port: parsePort(portText, text) };
}

function parsePort(portText: string, text: string): number {
  const port = /^\d{1,5}$/.test(portText) ? Number(portText) : Number.NaN;
  if (!(port <= 65535)) {
    throw new AddressError(
      `${quote(text)}: ${quote(portText)} is not a valid port: write a number from 0 to 65535`,
    );
  }
  return port;
}

/**
 * Rejects malformed IPv4 addresses such as `127.1` and `010.0.0.1`, which resolvers interpret inconsistently, and
 * ranges such as `10.0.0.1-20`, which have the form of a host name.
 */
function isHost(host: string): boolean {
  if (/^\d+(?:\.\d+){3}-[\d.]+$/.test(host)) return false;
  return isIP(host) === 4 || (hostNamePattern.test(host) && !/(?:^|\.)(?:\d+|0x[0-9a-f]*)\.?$/i.test(host));
}

/** Formats `host:port`, with IPv6 in brackets. */
export function formatHostPort(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** True for an IPv6 address without brackets and without a zone. */
export function isIpv6(host: string): boolean {
  return isIP(host) === 6 && !host.includes('%');
}

/**
 * Parses an IP address strictly. An IPv4-mapped IPv6 address, as dual-stack sockets report it, is returned as
 * IPv4.
 *
 * @returns undefined if the text is not an IP address
 */
export function parseIp(text: string): ipaddr.IPv4 | ipaddr.IPv6 | undefined {
  if (isIP(text) === 0 || text.includes('%')) return undefined;
  return ipaddr.process(text);
}

/** Converts an IPv4-mapped IPv6 address to IPv4 and normalises other IPv6 addresses. Other text is unchanged. */
export function unmapIp(text: string): string {
  return text.includes(':') ? (parseIp(text)?.toString() ?? text) : text;
}
