// Parses the host names and IP addresses that go into a certificate.

import { isIP } from 'node:net';
import { InvalidArgumentError } from 'commander';
import { unmapIp } from '../../shared/net/addresses.ts';

export interface Host {
  readonly kind: 'DNS' | 'IP';
  readonly name: string;
}

const label = /^(?!-)[a-z0-9_-]{1,63}(?<!-)$/;

/** Returns undefined if the text is neither a host name nor an IP address. */
export function parseHost(text: string): Host | undefined {
  // A certificate cannot hold the zone ID of a link-local address.
  if (isIP(text) !== 0) return text.includes('%') ? undefined : { kind: 'IP', name: unmapIp(text) };
  const name = text.toLowerCase();
  // A name whose last label is numeric is a malformed IP address.
  if (name.length > 253 || /(^|\.)\d+$/.test(name)) return undefined;
  return name.split('.').every((part) => label.test(part)) ? { kind: 'DNS', name } : undefined;
}

/** Parses one value of a repeatable `--host` option. */
export function collectHost(text: string, before: readonly string[] = []): string[] {
  const host = parseHost(text);
  if (host === undefined) throw new InvalidArgumentError('Expected a host name or an IP address.');
  return [...new Set([...before, host.name])];
}
