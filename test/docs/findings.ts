// Renders the manual's tables of findings, failure reasons and causes.

import { findingCodes, rules } from '../../services/provisioner/monitoring/diagnosis/rules.js';
import { fillIn, renderAdvice } from '../../shared/model/advice.js';
import { type Cause, causes, recordFailures } from '../../shared/model/causes.js';
import { capitalise, markdownTable, type Regions } from './markdown.js';

export function findingRegions(): Regions {
  return { findings: findingsTable(), reasons: reasonsTable(), causes: causesTable() };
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

function reasonsTable(): string {
  const rows = Object.entries<Cause>(recordFailures).map(([code, row]) => [
    `\`${code}\``,
    ...describeCause(row),
  ]);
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
