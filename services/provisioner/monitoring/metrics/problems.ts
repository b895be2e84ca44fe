// Provides the gauge of the site's problems.

import { problemKinds } from '../../../../shared/attention/kinds.ts';
import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import { type SiteProblem, severities } from '../../model/problem.ts';

export function registerProblemMetric(metrics: Metrics, list: () => readonly SiteProblem[]): void {
  metrics.gauge({
    name: 'problems',
    help: 'Problems of the site that this provisioner sees, by kind and severity.',
    labels: { kind: Object.keys(problemKinds), severity: severities },
    read: (set) => {
      const problems = list();
      for (const { kind, severity } of problems)
        set(
          { kind, severity },
          problems.filter((each) => each.kind === kind && each.severity === severity).length,
        );
    },
  });
}
