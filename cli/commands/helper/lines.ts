// Formats the result of a helper dry run: the predicted outcome, then the helper's reply.

import type {
  HelperFile,
  HelperReply,
  TestHelperResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { tryParseJson } from '../../../shared/json.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { styledOutcome } from '../../presentation/describe/outcomes.ts';
import { describeReason } from '../../presentation/describe/reasons.ts';
import { type Field, formatFields } from '../../presentation/text/fields.ts';
import { summariseLines } from '../../presentation/text/multiline.ts';
import { colourise, plainText, withText } from '../../presentation/text/style.ts';
import { formatTime, formatWireDuration } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';

/** In Unix seconds. */
const startOfYear10000 = Date.UTC(10_000, 0) / 1_000;

/** Empty fields are omitted. */
export function helperLines(response: TestHelperResponse, view: View): string[] {
  const outcome = styledOutcome(response);
  const meaning = describeReason(response.reason);
  return [
    colourise(
      withText(outcome, `a run would end as ${plainText(outcome)}${meaning === '' ? '' : ` (${meaning})`}`),
      view,
    ),
    ...formatFields(
      [
        ['cause', summariseLines(response.message)],
        [
          response.profile === undefined ? 'helper' : 'profile',
          `${response.profile === undefined ? '' : `${printable(response.profile)}, `}took ${formatWireDuration(response.duration)}${exitCodeSuffix(response.exitCode)}`,
        ],
        ['release', printable(response.currentVersion)],
        ...(response.reply === undefined ? [] : replyFields(response.reply)),
        ['token', response.serverClaimsJson === '' ? '' : printable(response.serverClaimsJson)],
        ['token expires', [describeExpiry(response.serverClaimsJson, view), relativeExpNote(response)]],
        ['warnings', response.warnings.map((text) => ({ text: printable(text), style: 'busy' }) as const)],
        ['stderr', linesOf(response.stderr)],
      ],
      view,
    ),
  ];
}

/** Returns an empty string if no token would be issued. */
function describeExpiry(claimsJson: string, view: View): string {
  const { exp, issexp } = (tryParseJson(claimsJson) ?? {}) as { exp?: unknown; issexp?: unknown };
  if (typeof exp !== 'number') return '';
  if (exp >= startOfYear10000)
    return 'after the year 9999; server_claims.exp is in seconds, not milliseconds';
  const time = formatTime(new Date(exp * 1_000), view);
  return exp === issexp ? `${time}, when jwt_signing_token expires` : time;
}

function relativeExpNote({ expIsRelative, profile }: TestHelperResponse): string {
  if (!expIsRelative) return '';
  const meaning = 'server_claims.exp is below 10^9, so it is read as seconds from now';
  // Only a helper can have been written for Choria.
  if (profile !== undefined) return meaning;
  return `${meaning}. Choria Provisioner would use server_jwt_validity instead; for that lifetime, remove exp`;
}

function exitCodeSuffix(code: number): string {
  return code < 0 ? '' : `, exit code ${code}`;
}

function replyFields(reply: HelperReply): Field[] {
  const requests = [...(reply.defer ? ['defer'] : []), ...(reply.shutdown ? ['shutdown'] : [])];
  const key = reply.hasKey ? ['a private key'] : [];
  const certificate = reply.certificate === '' ? [] : ['a certificate'];
  const ca = reply.ca === '' ? [] : ['certificate authorities'];
  return [
    ['requests', requests.join(', ')],
    ['message', printable(reply.msg)],
    ['retry after', formatWireDuration(reply.retryAfter)],
    ['upgrade', printable(reply.upgrade)],
    ['provides', [...key, ...certificate, ...ca].join(', ')],
    ['ssl folder', printable(reply.sslDir)],
    [
      'configuration',
      Object.entries(reply.configuration).map(([name, value]) => `${printable(name)} = ${printable(value)}`),
    ],
    ['policies', describePolicies(reply)],
    ['managed agent', printable(reply.managedJson ?? '')],
    ['directories', reply.directories?.items.map((each) => describeEntry(each, [])) ?? []],
    ['files', reply.files?.items.map((each) => describeEntry(each, [count(each.size, 'byte')])) ?? []],
  ];
}

function describeEntry({ path, mode, owner, group }: HelperFile, size: readonly string[]): string {
  const attributes = Object.entries({ mode, owner, group })
    .filter(([, value]) => value !== '')
    .map(([name, value]) => `${name} ${value}`);
  const details = [...size, ...attributes].join(', ');
  return printable(details === '' ? path : `${path} (${details})`);
}

function describePolicies({ actionPolicies, opaPolicies }: HelperReply): string {
  const all = [...Object.keys(actionPolicies), ...Object.keys(opaPolicies)];
  return all.length === 0 ? '' : `${count(all.length, 'file')}: ${all.map(printable).join(', ')}`;
}

function linesOf(text: string): string[] {
  return text
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map(printable);
}
