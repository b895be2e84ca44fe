// Makes a receiver's response text safe for logs and terminals.

import { unescape as decodePercent } from 'node:querystring';
import { printable } from '../../../shared/telemetry/printable.js';
import { clip } from '../../../shared/text.js';

const maxExcerptBytes = 200;

/** Returns the start of the text on one line. Error pages often echo the request, so its secrets are removed. */
export function excerptOf(text: string, url: URL, keys: readonly Buffer[]): string {
  const secrets = [...partsOf(url), ...keys.map(base64)]
    .filter((secret) => secret !== '')
    .sort((one, other) => other.length - one.length);
  const pattern = new RegExp(secrets.map((secret) => secret.replaceAll(/\W/g, escapeUnit)).join('|'), 'gi');
  const redacted = text.replaceAll(pattern, '[redacted]').replaceAll(/\s+/g, ' ').trim();
  return printable(clip(redacted, maxExcerptBytes));
}

function partsOf({ username, password, hostname, pathname, search }: URL): string[] {
  const credentials = username + password === '' ? [] : [username, password];
  const segments = `${pathname}${search}`.split(/[/?&=]/).filter((segment) => segment.length >= 4);
  const parts = [...credentials, ...segments].flatMap((part) => [part, decodePercent(part)]);
  // The words of a part remain recognisable if the receiver escapes the characters between them.
  const words = parts.flatMap((part) => part.match(/[a-z0-9]{6,}/gi) ?? []);
  return [
    hostname,
    ...parts,
    ...words,
    base64(Buffer.from(credentials.map((part) => decodePercent(part)).join(':'))),
  ];
}

function base64(bytes: Buffer): string {
  return bytes.toString('base64').replace(/=+$/, '');
}

function escapeUnit(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
