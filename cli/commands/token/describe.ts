// Formats a token's claims for display. The token is untrusted, so all its text is escaped.

import { formatDuration } from '../../../shared/config/durations.ts';
import { ignoreErrors } from '../../../shared/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { formatUnixTime, timeClaim } from '../../../shared/trust/claims.ts';
import type { DecodedToken } from '../../../shared/trust/compact-token.ts';

/** Labels for claims with abbreviated names. */
const meanings: Readonly<Record<string, string>> = {
  cht: 'provisioning secret',
  chs: 'brokers over TLS only',
  chu: 'brokers',
  chsrv: 'broker SRV domain',
  chpd: 'provisioning by default',
  chrd: 'registration file',
  chf: 'facts file',
  chusr: 'broker user name',
  chpwd: 'broker password',
  ou: 'organisation',
  v2: 'protocol version 2',
  update: 'may be upgraded',
  tcs: 'chain of issuers',
  iss: 'issuer',
  sub: 'subject',
  exp: 'expires',
  nbf: 'valid from',
  iat: 'issued',
  issexp: 'issuer expires',
  jti: 'id',
};

const times: readonly string[] = ['exp', 'nbf', 'iat', 'issexp'];

const kinds: Readonly<Record<string, string>> = {
  choria_provisioning: 'provisioning token: a node boots with it',
  slipway_join: "join token: a node enrols with it and a JWT from its rule's issuer",
  slipway_enrolment: 'limited provisioning token: a node with a node key enrols with it',
  choria_server: 'server token: authenticates a provisioned node',
  choria_client_id: 'client token: identifies a user or a delegated signer',
};

/** Returns the token's type and one labelled line per claim. */
export function describeToken({ algorithm, claims }: DecodedToken, now: Date): string {
  const purpose = String(claims.get('purpose') || claims.get('sub') || '');
  const kind = kinds[purpose] ?? `token with an unknown purpose: ${printable(purpose)}`;
  const lines = [...claims].map(([name, value]) => {
    const meaning = meanings[name] ?? '';
    return `${printable(name).padEnd(12)}  ${meaning.padEnd(24)}  ${describeValue(name, value, now)}`.trimEnd();
  });
  return [kind, `signed with ${printable(algorithm)}; not verified`, '', ...lines, ''].join('\n');
}

function describeValue(name: string, value: unknown, now: Date): string {
  const seconds = times.includes(name) ? secondsOf(name, value) : undefined;
  if (seconds === undefined) return printable(typeof value === 'string' ? value : JSON.stringify(value));
  const fromNow = seconds * 1000 - now.getTime();
  const distance = formatDuration(roundTo(Math.abs(fromNow)));
  return `${formatUnixTime(seconds)} (${fromNow < 0 ? `${distance} ago` : `in ${distance}`})`;
}

function secondsOf(name: string, value: unknown): number | undefined {
  return ignoreErrors(() => timeClaim(new Map([[name, value]]), name));
}

/** Rounds down to days beyond two days, to hours beyond two hours, and otherwise to seconds. */
function roundTo(ms: number): number {
  const unit = ms > 172_800_000 ? 86_400_000 : ms > 7_200_000 ? 3_600_000 : 1000;
  return Math.floor(ms / unit) * unit;
}
