// Converts the causes about nodes, machines and changes to the problems that announce them.

import type { AttentionCause, NodesCause, SiteReport } from '../../../../shared/attention/attention.ts';
import { type ChangeCause, needsOperator, sharesCause } from '../../../../shared/attention/change-causes.ts';
import { examples } from '../../../../shared/attention/examples.ts';
import type { Change } from '../../../../shared/gen/slipway/provisioner/v1/changes.ts';
import type { FindingGroup } from '../../../../shared/gen/slipway/provisioner/v1/findings.ts';
import type { Rollout } from '../../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { findCause } from '../../../../shared/model/causes.ts';
import { shortChange } from '../../../../shared/model/change-id.ts';
import { withoutSecrets } from '../../../../shared/model/profiles-revision.ts';
import { counted } from '../../../../shared/text.ts';
import type { FleetCause, FleetView } from '../../model/attention.ts';
import { problemKey } from '../../model/problem.ts';
import type { FindingCode } from '../../monitoring/diagnosis/rules.ts';
import { sumByKey } from '../../monitoring/selection/tally.ts';

/** The listed problem NODE_CREDENTIALS announces these findings. */
const credentialFindings: readonly string[] = [
  'CREDENTIALS_EXPIRED',
  'CREDENTIALS_EXPIRING',
] satisfies FindingCode[];

/** Only discovery's list of refused machines shows that these have ended. */
const refusalFindings: readonly string[] = [
  'ENROLMENT_PENDING',
  'REPLACEMENT_PENDING',
] satisfies FindingCode[];

/** Returns undefined if the report lacks a list without which a finding could be taken for a cause of its own. */
export function toFleetView(report: SiteReport, causes: readonly AttentionCause[]): FleetView | undefined {
  const { health, pending, rollouts, changes } = report;
  if (health === undefined || rollouts === undefined || changes === undefined) return undefined;
  const announced = causes.filter(isAnnouncedHere);
  const hasAllNodes = health.unavailable.length === 0 && !health.unassessed;
  const hasAllRefusals = pending?.unavailable.length === 0;
  return {
    causes: byProblemKey(announced.flatMap(toFleetCauses)),
    hidden: new Map([
      ...hiddenFindings(health.findings, announced),
      ...hiddenChanges(changes.changes, announced),
    ]),
    isComplete: (evidence) => hasAllNodes && (hasAllRefusals || !refusalFindings.includes(evidence)),
    relatedRollouts: relatedRollouts(rollouts.rollouts),
  };
}

/** Returns false if the cause is announced as a problem of a service or of a rollout. */
function isAnnouncedHere(cause: AttentionCause): boolean {
  switch (cause.topic) {
    case 'SERVICE':
    case 'ROLLOUT':
      return false;
    case 'CHANGE':
      return cause.rollout === undefined || !needsOperator(cause.rollout);
    case 'NODES':
      return !credentialFindings.includes(cause.group.code);
    case 'MACHINES':
      return true;
  }
}

function toFleetCauses(cause: AttentionCause): FleetCause[] {
  if (cause.topic === 'CHANGE') return [failedChange(cause)];
  if (cause.topic === 'MACHINES') return [waitingMachines(cause.names, cause.names.length)];
  return cause.topic === 'NODES' ? [nodesWithFinding(cause)] : [];
}

function failedChange({ change, groups }: ChangeCause): FleetCause {
  const id = shortChange(change.id);
  const { failed = 1, failures = [] } = change.machines ?? {};
  const names = failures.map(({ identity }) => identity);
  const undo =
    change.undoRevision === '' ? '' : `Undo it with \`slipway apply --undo ${id}\`, or publish a fix. `;
  return {
    kind: 'CHANGE_FAILED',
    subject: change.id,
    severity: groups.some(({ severity }) => severity === 'CRITICAL') ? 'CRITICAL' : 'WARNING',
    message: `new machines still receive the content with which change ${id} failed on ${examples(names, failed)}`,
    advice: `${undo}\`slipway rollout show ${id}\` has the cause.`,
    // Further machines only repeat the failure.
    affected: 1,
    origins: [],
    evidence: change.id,
  };
}

function waitingMachines(names: readonly string[], count: number): FleetCause {
  return {
    kind: 'APPROVAL_REQUIRED',
    subject: 'machines',
    severity: 'WARNING',
    message: `${counted(count, 'machine')} waiting for approval: ${examples(names, count)}`,
    advice: 'Run `slipway identity pending`, which shows how to approve each.',
    affected: count,
    origins: [],
    evidence: 'ENROLMENT_PENDING' satisfies FindingCode,
  };
}

function nodesWithFinding({ group, origins }: NodesCause): FleetCause {
  const { code, severity, title, count, identities, first } = group;
  // A machine keeps its finding while discovery does not list it, as after a restart.
  if (origins.every((origin) => origin === 'APPROVAL_REQUIRED')) return waitingMachines(identities, count);
  // Nodes can invent reasons, and each subject is an event.
  const reason = first?.reason !== code && findCause(first?.reason) ? first?.reason : undefined;
  return {
    kind: 'NODE_FINDING',
    subject: reason === undefined ? code : `${code} ${reason}`,
    severity: severity === 'CRITICAL' ? 'CRITICAL' : 'WARNING',
    message: `${counted(count, 'node')} ${title}: ${examples(identities, count)}`,
    advice: `\`slipway fleet --finding ${code}\` lists the nodes, and \`slipway why ${identities[0]}\` has the next step.`,
    affected: count,
    origins: [...new Set(origins.map(withoutSecrets))],
    evidence: code,
  };
}

/** Causes with one key describe the same machines, or differ only in unknown reasons. The largest stands for them. */
function byProblemKey(causes: readonly FleetCause[]): Map<string, FleetCause> {
  const smallestFirst = causes.toSorted((a, b) => a.affected - b.affected);
  return new Map(smallestFirst.map((cause) => [problemKey(cause), cause]));
}

/** Counts the findings that follow from another finding, or that belong to a problem, a rollout or a change. */
function hiddenFindings(
  all: readonly FindingGroup[],
  announced: readonly AttentionCause[],
): [string, number][] {
  const groups = announced.flatMap((cause) => {
    if (cause.topic === 'NODES') return [cause.group];
    return cause.topic === 'MACHINES' ? cause.groups : [];
  });
  const shown = sumByKey(groups.map(({ code, count }) => [code, count]));
  return all.map(({ code, count }) => [code, count - (shown.get(code) ?? 0)]);
}

/** Returns the changes whose failed content is still served, but that count under a rollout or a later change. */
function hiddenChanges(all: readonly Change[], announced: readonly AttentionCause[]): [string, number][] {
  const shown = announced.flatMap((cause) => (cause.topic === 'CHANGE' ? cause.change : []));
  const isServed = ({ undoRevision, machines }: Change) =>
    undoRevision !== '' || Boolean(machines?.stillFailing.length);
  return all.filter((change) => isServed(change) && !shown.includes(change)).map(({ id }) => [id, 1]);
}

function relatedRollouts(newestFirst: readonly Rollout[]): Map<string, string[]> {
  const oldestFirst = newestFirst.toReversed();
  const relatedTo = (rollout: Rollout) =>
    oldestFirst.filter((other) => sharesCause(rollout, other)).map(({ id }) => id);
  return new Map(newestFirst.filter(needsOperator).map((rollout) => [rollout.id, relatedTo(rollout)]));
}
