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
  const mistake = findMistake(text);
  if (mistake !== undefined) throw new AddressError(`${quote(text)} ${mistake}`);
  const bracketed = /^\[([^\]]*)\]:(.*)$/s.exec(text);
  const colon = text.lastIndexOf(':');
  const host = bracketed?.[1] ?? text.slice(0, Math.max(colon, 0));
  const portText = bracketed?.[2] ?? text.slice(colon + 1);
  if (colon === -1) throw new AddressError(`${quote(text)} has no port: write host:port`);
  if (bracketed === null && host.includes(':')) {
    throw new AddressError(
      `${quote(text)} is ambiguous: write an IPv6 address in brackets, as in [::1]:7410`,
    );
  }
  if (host === '') {
    throw new AddressError(`${quote(text)} has no host: write host:port, as in 0.0.0.0:7410`);
  }
  if (bracketed === null ? !isHost(host) : !isIpv6(host)) {
    throw new AddressError(
      `${quote(text)}: ${quote(host)} is not a valid ${bracketed ? 'IPv6 address' : 'host name or IP address'}`,
    );
  }
  return { host, port: parsePort(portText, text) };
}

/** Recognises forms whose colons would otherwise be reported as an IPv6 address without brackets. */
function findMistake(text: string): string | undefined {
  if (/^[a-z][\w+.-]*:\/\//i.test(text)) return 'is a URL: write host:port, without a scheme or a path';
  if (/\w[,;] ?[\w[]|:\d+\s+[\w[]/.test(text)) return 'lists several addresses: write one host:port';
  if (/^\[[^\]]*\]$/.test(text)) return 'has no port: write host:port';
  if (/^[\da-f.:]+\/\d+$/i.test(text)) return 'is a network: write the address of one host';
  if (isAddressRange(text)) return 'is a range: write the address of one host';
  if (/^[\w.-]+@/.test(text)) return 'has a user name: write only host:port';
  if (/^\[?[\da-f]*:[\da-f:]*%/i.test(text))
    return 'is not a valid IPv6 address: zones such as %eth0 are not supported';
  if (/[^\0-\x7f]/.test(text)) return 'has a non-ASCII character, which may be invisible';
  return /^[\w-]+\.[\w.-]+(?::\d+){2}$/.test(text) ? 'has two ports: write host:port' : undefined;
}

/** Recognises ranges such as `10.0.0.1-20` and `web[01:20]`. */
export function isAddressRange(text: string): boolean {
  return /^\d+(?:\.\d+){3}-[\d.]+$|\w\[\d+[:-]\d+\]/.test(text);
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

/** Rejects malformed IPv4 addresses such as `127.1` and `010.0.0.1`, which resolvers interpret inconsistently. */
function isHost(host: string): boolean {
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
