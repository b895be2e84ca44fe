// Formats the problems, warnings and recommendations of a configuration check.

import { printable } from '../../../shared/telemetry/printable.js';
import { colourise } from '../../presentation/text/style.js';
import type { View } from '../../presentation/text/view.js';
import type { CheckResult } from './check.js';

export interface CheckOutput {
  readonly results: readonly string[];
  readonly errors: readonly string[];
}

/** Returns the lines for standard output (`results`) and standard error (`errors`). */
export function formatCheckResult(
  service: string,
  { problems, warnings, message, found, recommended }: CheckResult,
  view: View,
): CheckOutput {
  const warned = warnings.map((text) =>
    colourise({ text: `warning: ${printable(text)}`, style: 'busy' }, view),
  );
  if (problems.length > 0) {
    return { results: [], errors: [...warned, ...message.split('\n').map(printable)] };
  }
  const origin = found === undefined ? '' : ` (${printable(found)})`;
  return {
    results: [
      colourise({ text: `ok: the ${service} configuration is valid${origin}`, style: 'good' }, view),
      ...recommendationLines(recommended),
    ],
    errors: warned,
  };
}

function recommendationLines(recommended: CheckResult['recommended']): string[] {
  if (recommended.length === 0) return [];
  return [
    'For production, these settings are recommended (see docs/reference/site.md in the Slipway package):',
    ...recommended.flatMap(({ setting, value, reason }) => [`  ${setting}: ${value}`, `    ${reason}`]),
  ];
}
