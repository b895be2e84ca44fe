// Formats the result of a helper dry run: the predicted outcome, then the helper's reply.

import type {
  HelperFile,
  HelperReply,
  TestHelperResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { styledOutcome } from '../../presentation/describe/outcomes.js';
import { describeReason } from '../../presentation/describe/reasons.js';
import { type Field, formatFields } from '../../presentation/text/fields.js';
import { summariseLines } from '../../presentation/text/multiline.js';
import { colourise, plainText, withText } from '../../presentation/text/style.js';
import { formatWireDuration } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';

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
        ['warnings', response.warnings.map((text) => ({ text: printable(text), style: 'busy' }) as const)],
        ['stderr', linesOf(response.stderr)],
      ],
      view,
    ),
  ];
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
