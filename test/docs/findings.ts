// Renders the manual's tables of findings, states, problems, causes and errors.

import { apiErrors } from '../../services/provisioner/model/api-errors.ts';
import { findingCodes, rules } from '../../services/provisioner/monitoring/diagnosis/rules.ts';
import { problemKinds } from '../../shared/attention/kinds.ts';
import { fillIn, renderAdvice } from '../../shared/model/advice.ts';
import { type Cause, causes, recordFailures } from '../../shared/model/causes.ts';
import { reportRefusals } from '../../shared/refusals/reasons.ts';
import { capitalise, markdownTable, type Regions } from './markdown.ts';
import { type EnumValue, enumValues } from './proto-enums.ts';

export function findingRegions(): Regions {
  return {
    health: enumTable('Health', enumValues('findings.proto', 'NodeHealth')),
    findings: findingsTable(),
    conditions: enumTable('Condition', enumValues('fleet.proto', 'NodeCondition')),
    'node states': enumTable('State', enumValues('fleet.proto', 'NodeState')),
    problems: problemsTable(),
    outcomes: enumTable('Outcome', enumValues('host.proto', 'Outcome')),
    'host states': enumTable('State', enumValues('host.proto', 'HostState')),
    reasons: reasonsTable(Object.entries(recordFailures)),
    'update reasons': reasonsTable(updateReasons()),
    causes: causesTable(),
    'wait causes': enumTable('Cause', enumValues('provisioner.proto', 'WaitCause')),
    refusals: reasonsTable(Object.entries(reportRefusals)),
    'API errors': apiErrorsTable(),
  };
}

function enumTable(title: string, values: readonly EnumValue[]): string {
  return markdownTable([[title, 'Meaning'], ...values.map(({ name, comment }) => [`\`${name}\``, comment])]);
}

function problemsTable(): string {
  const rows = Object.entries(problemKinds).map(([kind, { meaning, advice }]) => [
    `\`${kind}\``,
    meaning,
    advice,
  ]);
  return markdownTable([['Kind', 'Meaning', 'Usual remedy'], ...rows]);
}

function apiErrorsTable(): string {
  const rows = Object.entries(apiErrors).flatMap(([status, reasons]) =>
    Object.entries(reasons).map(([reason, meaning]) => [`\`${reason}\``, `\`${status}\``, meaning]),
  );
  return markdownTable([['Reason', 'Status', 'Meaning'], ...rows]);
}

/** Returns the reasons that only updates, renewals and plans have. */
function updateReasons(): [string, Cause][] {
  return Object.entries<Cause>(causes).filter(
    ([code, { refines, deferredBy }]) => !(code in recordFailures) && (refines ?? deferredBy) === undefined,
  );
}

function findingsTable(): string {
  const rows = findingCodes.map((code) => {
    const { severity, health, meaning, advice, startsWithRemedy } = rules[code];
    const remedy = startsWithRemedy ? 'Follow the remedy that "slipway why NAME" gives for the reason. ' : '';
    const nextStep = withCodeSpans(`${remedy}${renderAdvice(advice)}`);
    return [`\`${code}\``, `\`${severity}\``, health.toLowerCase(), meaning, nextStep];
  });
  return markdownTable([['Code', 'Severity', 'Health', 'Meaning', 'Next step'], ...rows]);
}

function reasonsTable(reasons: readonly (readonly [string, Cause])[]): string {
  const rows = reasons.map(([code, row]) => [`\`${code}\``, ...describeCause(row)]);
  return markdownTable([['Reason', 'Meaning', 'Action'], ...rows]);
}

function causesTable(): string {
  const rows = Object.entries<Cause>(causes)
    // Only records have CONFIGURED_ELSEWHERE.
    .filter(([code, { refines, deferredBy }]) => code !== 'CONFIGURED_ELSEWHERE' && (refines ?? deferredBy))
    .map(([code, row]) => [`\`${code}\``, `\`${row.refines ?? 'DEFERRED'}\``, ...describeCause(row)]);
  return markdownTable([['Cause', 'Outcome or reason', 'Meaning', 'Action'], ...rows]);
}

function describeCause({ meaning, remedy, source }: Cause): string[] {
  return [capitalise(fillIn(meaning)), withCodeSpans(renderAdvice(remedy, { source }))];
}

/** Advice has its commands in double quotes. */
function withCodeSpans(advice: string): string {
  return advice.replaceAll(/"(slipway [^"]*)"/g, '`$1`');
}
