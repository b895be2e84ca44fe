// Formats how current a node is: its profile, condition, credentials, check-ins, updates and problems.

import {
  NodeCondition,
  type NodeCredential,
  type NodeRecord,
  NodeState,
  type UpdateStatus,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import type { GetHostResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { printable } from '../../../shared/telemetry/printable.js';
import {
  credentialName,
  describeFault,
  editedPaths,
  styledCondition,
  updateResult,
} from '../describe/installation.js';
import type { Field } from '../text/fields.js';
import { joinLines, printableLines } from '../text/multiline.js';
import type { StyledText } from '../text/style.js';
import { formatTime } from '../text/time.js';
import type { View } from '../text/view.js';

/** Returns the fields that `why`, `host` and the dashboard share. */
export function upkeepFields({ record, binding }: GetHostResponse, view: View): Field[] {
  if (record === undefined) return [];
  const { identity, profile, revision = '', credentialExpiresAt: expiresAt } = record;
  const isExpired = expiresAt !== undefined && expiresAt.getTime() <= view.now;
  const expiry = `${isExpired ? 'expired' : 'expire'} ${formatTime(expiresAt, view)}`;
  // No name is bound while node_keys is off.
  const isEnrolled = Boolean(binding?.nodeKey);
  const caveat = isEnrolled
    ? 'as last delivered; no check-in is on record'
    : `nothing renews them, because the node is not enrolled with a node key; slipway reprovision ${printable(identity)} does`;
  const note = record.state === NodeState.CONFIRMED && !(isEnrolled && record.lastSeenAt) ? caveat : '';
  return [
    ['profile', profile ? printable(`${profile}, revision ${revision}`) : ''],
    ...conditionFields(record),
    [
      'credentials',
      expiresAt === undefined ? '' : [{ text: expiry, style: isExpired ? 'bad' : undefined }, note],
    ],
    [
      record.installation?.reported ? 'installed' : 'delivered',
      (record.installation?.credentials ?? []).map((each) => credentialLine(each, view)),
    ],
    ['last seen', formatTime(record.lastSeenAt, view)],
    ['update', updateLine(record.update, view)],
    ['renewal', updateLine(record.renewal, view)],
  ];
}

function conditionFields(record: NodeRecord): Field[] {
  const { identity, installation } = record;
  if (installation === undefined) return [];
  const { condition, message } = installation;
  const { text, style } = styledCondition(record);
  const advice =
    condition === NodeCondition.MODIFIED
      ? `slipway update ${identity} --force restores the delivered files`
      : `review with slipway plan ${identity}, then run slipway update ${identity}`;
  const summary = { text: message === '' ? text : `${text}: ${joinLines(message)}`, style };
  return [
    ['condition', [summary, condition === NodeCondition.CURRENT ? '' : printable(advice)]],
    ['modified', editedPaths(installation).join(', ')],
  ];
}

function credentialLine(credential: NodeCredential, view: View): StyledText {
  const { kind, expiresAt, issuer } = credential;
  const fault = describeFault(credential);
  const parts = [
    credential.fault === 'EXPIRED' ? describeFault({ ...credential, fault: '' }) : fault,
    expiresAt && `${expiresAt.getTime() > view.now ? 'expires' : 'expired'} ${formatTime(expiresAt, view)}`,
    issuer && `issuer ${printable(issuer)}`,
  ];
  return {
    text: `${credentialName(kind, credential.name)}: ${parts.filter(Boolean).join('; ') || 'expiry unknown'}`,
    style: fault === '' ? undefined : 'bad',
  };
}

function updateLine(update: UpdateStatus | undefined, view: View): StyledText {
  if (update === undefined) return '';
  const { since, reason, by } = update;
  const result = `${updateResult(update)} ${formatTime(since, view)}`;
  return {
    text: printable([result, reason, by && `requested by ${by}`].filter(Boolean).join(', ')),
    style: updateResult(update) === 'failed' ? 'bad' : undefined,
  };
}

/** Returns a heading without final punctuation for each problem, with every line of its message and the advice. */
export function describeProblems({
  host,
  problems,
}: GetHostResponse): { readonly heading: string; readonly details: readonly string[] }[] {
  return problems.map(({ summary, message, advice }, index) => ({
    heading: printable(`${index === 0 ? host?.identity : 'It also'} ${summary}`),
    details: [...printableLines(message), `What to do: ${printable(advice)}.`],
  }));
}
