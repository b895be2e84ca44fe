// The third step of choosing a renewal: classifies its timing, which selects its rate limit.

import { credentialId, isBroken } from '../../../../shared/model/installation.ts';
import { concernsWholeNode, failedOnNode } from '../../model/node-record.ts';
import type { Group } from './grouping.ts';
import { failureOf, type Situation, wasPostponed } from './need.ts';

export type Timing = 'REQUESTED' | 'ROTATION' | 'RETRY' | 'UNREQUESTED' | 'REPAIR' | 'REPEATED' | 'REGULAR';

type Rule = readonly [Timing, applies: (group: Group, situation: Situation) => boolean];

/** The first rule that applies decides. */
const rules: readonly Rule[] = [
  // Only the node finds it due.
  ['REQUESTED', ({ kind }) => kind === 'REQUEST'],
  // An operator has approved other CAs than the node has.
  ['ROTATION', ({ kind }) => kind === 'ROTATION'],
  // It follows a failure, and has had its own delay.
  ['RETRY', ({ kind }, { record }) => kind === 'RETRY' || concernsWholeNode(record.renewal?.reason)],
  // Only the provisioner's clock calls for it.
  ['UNREQUESTED', (group, situation) => !nodeAsks(group, situation) && !nodeReportsFault(group, situation)],
  // Both sides find a credential unusable before its time.
  ['REPAIR', (group, situation) => group.kind === 'REPAIR' || !nodeAsks(group, situation)],
  // The site has just issued newer credentials than the node reports.
  ['REPEATED', isSuperseded],
];

/** Returns REGULAR if the node and the provisioner agree that it is time. */
export function timingOf(group: Group, situation: Situation): Timing {
  const [timing = 'REGULAR'] = rules.find(([, applies]) => applies(group, situation)) ?? [];
  return timing;
}

/** A request stands after a wait or a failed activation, even if the agent stops repeating it. */
function nodeAsks({ due }: Group, situation: Situation): boolean {
  const { checkIn, node } = situation;
  if (checkIn.renewalDue || due.some((each) => wasPostponed(each, situation))) return true;
  return node.credentials.some((each) => failedOnNode(failureOf(each, situation)));
}

function nodeReportsFault({ due }: Group, { checkIn }: Situation): boolean {
  return checkIn.outsideValidity === true || due.some(isBroken);
}

function isSuperseded({ due }: Group, { record }: Situation): boolean {
  return due.every((each) => record.installation?.superseded?.includes(credentialId(each)));
}
