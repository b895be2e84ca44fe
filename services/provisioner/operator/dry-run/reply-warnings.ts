// Finds likely mistakes in a valid helper reply: unknown, miscased or duplicate keys, and keys that have no effect.

import { managedSettingsSchema } from '../../../../shared/agent/state/managed-settings.ts';
import { monthWarning } from '../../../../shared/config/durations.ts';
import { suggestion } from '../../../../shared/config/nearest.ts';
import { pathOf } from '../../content/helper/fields.ts';
import { type JsonMember, parseJson } from '../../content/helper/json.ts';
import { certificateKeys } from '../../content/helper/reply-certificates.ts';
import type { RunFeatures } from '../../cycle/run/run-context.ts';
import type { HelperReply } from '../../model/helper.ts';

const maxWarnings = 50;

const replyKeys = [
  'identity',
  'defer',
  'refuse',
  'issue_certificate',
  'managed_agent',
  'shutdown',
  'msg',
  'key',
  'certificate',
  'ca',
  'ssldir',
  'upgrade',
  'configuration',
  'action_policies',
  'opa_policies',
  'files',
  'directories',
  'server_claims',
  'retry_after',
];

/** The known keys of each fixed-key object in the reply, by path. */
const fixedObjects: ReadonlyMap<string, readonly string[]> = new Map([
  ['', replyKeys],
  ['issue_certificate', certificateKeys.request],
  ['issue_certificate.tls', certificateKeys.tls],
  ['issue_certificate.ssh', certificateKeys.ssh],
  ['server_claims', ['ou', 'exp', 'collectives', 'pub_subjects', 'permissions']],
  ['server_claims.permissions', ['submission', 'streams', 'governor', 'service_host']],
]);

export interface WarningContext {
  readonly features: RunFeatures;
}

/**
 * Returns human-readable warnings. Each starts with a key's path and contains no value except a duration.
 *
 * @param text the helper's raw output
 * @param reply the parsed output
 */
export function replyWarnings(text: string, reply: HelperReply, context: WarningContext): string[] {
  const root = parseJson(text);
  const keys = root.type === 'object' ? keyWarnings('', '', root.members) : [];
  const found = [...keys, ...ineffectiveKeyWarnings(reply, context.features)];
  const more = found.length - maxWarnings;
  return more > 0 ? [...found.slice(0, maxWarnings), `and ${more} more`] : found;
}

/** `path` is in lower case; `shown` is the same path as the helper spelled it. */
function keyWarnings(path: string, shown: string, members: readonly JsonMember[]): string[] {
  const known = fixedObjects.get(path);
  if (known === undefined) return [];
  const seen = new Set<string>();
  return members.flatMap(({ key, value }) => {
    if (value.type === 'null') return [];
    const name = key.toLowerCase();
    const shownKey = pathOf(shown, key);
    if (path === '' && Object.hasOwn(managedSettingsSchema.shape, name))
      return [`${shownKey}: is unknown and is ignored; for a managed node, put it into managed_agent`];
    if (!known.includes(name)) return [`${shownKey}: is unknown and is ignored${suggestion(key, known)}`];
    const warnings: string[] = [];
    const months =
      (name === 'retry_after' || name === 'lifetime') && value.type === 'string'
        ? monthWarning(value.value)
        : undefined;
    if (months !== undefined) warnings.push(`${shownKey}: ${months}`);
    if (key !== name) warnings.push(`${shownKey}: is read as ${name}`);
    if (seen.has(name)) warnings.push(`${shownKey}: is given more than once; the last value is used`);
    seen.add(name);
    const nested = path === '' ? name : `${path}.${name}`;
    return value.type === 'object'
      ? [...warnings, ...keyWarnings(nested, shownKey, value.members)]
      : warnings;
  });
}

function ineffectiveKeyWarnings(reply: HelperReply, features: RunFeatures): string[] {
  const { refuse, defer, shutdown, msg, retryAfterMs, upgrade, serverClaims } = reply;
  const warnings: string[] = [];
  if (refuse && (defer || shutdown)) warnings.push('refuse: takes precedence over defer and shutdown');
  if (refuse && msg === '') warnings.push('msg: gives no reason for the refusal');
  if (defer && shutdown) warnings.push('shutdown: is ignored because defer takes precedence');
  if (!defer && !refuse && retryAfterMs !== undefined) warnings.push('retry_after: is ignored without defer');
  if (!defer && shutdown && msg === '') warnings.push('msg: gives no reason for the shutdown');
  if (upgrade !== '' && !features.upgrades) {
    warnings.push('upgrade: is ignored because features.upgrades is off');
  }
  if (serverClaims !== undefined && !features.ed25519) {
    warnings.push('server_claims: is ignored because features.ed25519 is off');
  }
  return warnings;
}
