// Provides the gauge of the site's problems.

import type { Metrics } from '../../../../shared/telemetry/metrics.ts';
import { type SiteProblem, severities } from '../../model/problem.ts';
import { problemKinds } from '../problems/kinds.ts';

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
