// Derives the identities and loopback addresses of a swarm's nodes from their indexes.

import { type Identity, parseIdentity } from '../../../shared/model/identity.ts';

/** The number of addresses from 127.1.0.1 to 127.255.255.254, excluding those that end in .0 or .255. */
export const maxLoopbackNodes = 255 * 256 * 254;

const minDigits = 5;

/**
 * @param base the swarm's base name; the number is appended to its first label
 * @param index zero-based
 * @param persona appended after the number, if given
 * @returns `node-00001.swarm.local` for index 0 of `node.swarm.local`, or undefined if the result is invalid
 */
export function identityOf(base: string, index: number, persona = ''): Identity | undefined {
  const dot = base.indexOf('.');
  const label = dot === -1 ? base : base.slice(0, dot);
  const domain = dot === -1 ? '' : base.slice(dot);
  const number = String(index + 1).padStart(minDigits, '0');
  return parseIdentity(`${label}-${number}${persona && `-${persona}`}${domain}`);
}

/** Returns the loopback address for a zero-based index, starting at 127.1.0.1. */
export function loopbackHost(index: number): string {
  const block = Math.floor(index / 254);
  return `127.${1 + (block >> 8)}.${block & 255}.${1 + (index % 254)}`;
}

/** Returns the index for a loopback address, or undefined if it is not a node address. */
export function loopbackIndex(host: string): number | undefined {
  const match = /^127\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/.exec(host);
  if (match === null) return undefined;
  const [a, b, c] = match.slice(1).map(Number);
  if (a === undefined || b === undefined || c === undefined) return undefined;
  const index = (((a - 1) << 8) | b) * 254 + c - 1;
  return index >= 0 && loopbackHost(index) === host ? index : undefined;
}
