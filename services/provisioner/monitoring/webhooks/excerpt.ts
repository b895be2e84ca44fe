// Makes a receiver's response text safe for logs and terminals.

import { unescape as decodePercent } from 'node:querystring';
import { printable } from '../../../../shared/telemetry/printable.ts';
import { clip } from '../../../../shared/text.ts';

/** The part of a webhook's response that an error quotes. @limit webhooks The rest is omitted. */
const maxExcerptBytes = 200;

/** Returns the start of the text on one line. Error pages often echo the request, so its secrets are removed. */
export function excerptOf(
  text: string,
  url: URL,
  keys: readonly Buffer[],
  headerValues: readonly string[],
): string {
  const headerParts = headerValues
    .flatMap((value) => [value, ...value.split(/[\s,;="]/)])
    .filter(isDistinctive);
  const secrets = [...partsOf(url), ...withVariants(headerParts), ...keys.map(base64)]
    .filter((secret) => secret !== '')
    .sort((one, other) => other.length - one.length);
  const pattern = new RegExp(secrets.map((secret) => secret.replaceAll(/\W/g, escapeUnit)).join('|'), 'gi');
  const redacted = text.replaceAll(pattern, '[redacted]').replaceAll(/\s+/g, ' ').trim();
  return printable(clip(redacted, maxExcerptBytes));
}

function partsOf({ username, password, hostname, pathname, search }: URL): string[] {
  const credentials = username + password === '' ? [] : [username, password];
  const segments = `${pathname}${search}`.split(/[/?&=]/).filter(isDistinctive);
  return [
    hostname,
    ...withVariants([...credentials, ...segments]),
    base64(Buffer.from(credentials.map((part) => decodePercent(part)).join(':'))),
  ];
}

/** A shorter text would match parts of ordinary words. */
function isDistinctive(part: string): boolean {
  return part.length >= 4;
}

function withVariants(secrets: readonly string[]): string[] {
  const parts = secrets.flatMap((part) => [part, decodePercent(part)]);
  // The words of a part remain recognisable if the receiver escapes the characters between them.
  return [...parts, ...parts.flatMap((part) => part.match(/[a-z0-9]{6,}/gi) ?? [])];
}

function base64(bytes: Buffer): string {
  return bytes.toString('base64').replace(/=+$/, '');
}

function escapeUnit(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
