// Formats how current a node is: its profile, condition, credentials, check-ins and updates.

import {
  type NodeCredential,
  type NodeRecord,
  NodeState,
  type UpdateStatus,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import type { GetHostResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import {
  credentialName,
  describeFault,
  editedPaths,
  styledCondition,
  updateResult,
} from '../describe/installation.ts';
import type { Field } from '../text/fields.ts';
import { joinLines } from '../text/multiline.ts';
import type { StyledText } from '../text/style.ts';
import { formatTime } from '../text/time.ts';
import type { View } from '../text/view.ts';

/** Returns the fields that `slipway host` and the dashboard share. */
export function upkeepFields({ record, binding }: GetHostResponse, view: View): Field[] {
  if (record === undefined) return [];
  const { profile, revision = '', credentialExpiresAt: expiresAt } = record;
  const isExpired = expiresAt !== undefined && expiresAt.getTime() <= view.now;
  const expiry = `${isExpired ? 'expired' : 'expire'} ${formatTime(expiresAt, view)}`;
  // No name is bound while node_keys is off.
  const isEnrolled = Boolean(binding?.nodeKey);
  const caveat = isEnrolled
    ? 'as last delivered; no check-in is on record'
    : 'nothing renews them, because the node is not enrolled with a node key';
  const note = record.state === NodeState.CONFIRMED && !(isEnrolled && record.lastSeenAt) ? caveat : '';
  return [
    ['profile', profile ? printable(`${profile}, revision ${shortRevision(revision)}`) : ''],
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
    ['last update', updateLine(record.update, view)],
    ['last renewal', updateLine(record.renewal, view)],
  ];
}

function conditionFields(record: NodeRecord): Field[] {
  const { installation } = record;
  if (installation === undefined) return [];
  const { message } = installation;
  const { text, style } = styledCondition(record);
  return [
    ['condition', { text: message === '' ? text : `${text}: ${joinLines(message)}`, style }],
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

/** This is history, so it has no colour. A finding shows whether a failure still matters. */
function updateLine(update: UpdateStatus | undefined, view: View): StyledText {
  if (update === undefined) return '';
  const { since, reason, by } = update;
  const result = `${updateResult(update)} ${formatTime(since, view)}`;
  return printable([result, reason, by && `requested by ${by}`].filter(Boolean).join(', '));
}
