// Looks up what the node of an update or a renewal has installed, and remembers if the site refuses it.

import { parseRunId } from '../../../../../shared/model/identity.js';
import { type DeliveryMatch, matchDeliveries, type NodeReport } from '../../../model/delivery-match.js';
import { type RunContext, required, type StepResult } from '../run-context.js';
import { askHelper } from './ask-helper.js';
import { orDeferral } from './store-delivery.js';

/** Uses what the node has said on the run's own connection. @throws the store's error */
export async function matchInstalled(run: RunContext): Promise<DeliveryMatch> {
  const { node, task, inventory } = run;
  const runId = required(node?.updateRunId ?? parseRunId(task.previous?.runId ?? ''), 'the installed run');
  const report: NodeReport = { runId, installation: inventory?.installation };
  const stored = await required(run.deliveries, 'the deliveries').list(task.node.identity);
  run.report = report;
  run.match = matchDeliveries(stored, report, run.lastDeliveredTo?.(task.node.identity));
  return run.match;
}

/** Calls the profiles or the helper, and then {@link noteRefusal}. */
export async function askAndNoteRefusal(run: RunContext): Promise<StepResult> {
  return await noteRefusal(run, await askHelper(run));
}

/** Stores the refusal of an enrolled node, so that neither a failing helper nor an old snapshot lets it renew. */
export async function noteRefusal(run: RunContext, asked: StepResult): Promise<StepResult> {
  if (run.node?.enrolment !== 'bound' || (!run.reply?.refuse && !run.reply?.shutdown)) return asked;
  const noted = required(run.deliveries, 'the deliveries').amend(run.task.node.identity, (each) =>
    each.refused ? each : { ...each, refused: true },
  );
  return await orDeferral(noted.then(() => asked));
}
