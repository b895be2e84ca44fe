// HELPER step of an update: compares the reply with the node's installation, and selects the certificates to keep.

import { credentialKinds } from '../../../../shared/model/installation.js';
import { configurationIdOf } from '../../model/delivery.js';
import type { HelperReply } from '../../model/helper.js';
import { isUnchanged, keptCertificates } from '../../model/update-changes.js';
import { whyNotUpdatable } from '../decision.js';
import type { RunContext, StepResult } from '../run-context.js';
import { outcomeOf, required } from '../run-context.js';
import { inputOf } from './ask-helper.js';
import { askAndNoteRefusal, matchInstalled } from './installed.js';
import { orDeferral } from './store-delivery.js';
import { endUpdate, notUpdatable } from './update-verdict.js';

/** Ends the run if the node already has the reply's configuration. */
export async function askForUpdate(run: RunContext): Promise<StepResult> {
  const asked = await askAndNoteRefusal(run);
  if (outcomeOf(asked) !== undefined) return asked;
  const { revision } = required(run.task.update, 'the update');
  const reply = required(run.reply, "the helper's reply");
  // An edit can also pass a node from its profile to the helper.
  const used = reply.profile?.revision ?? run.profilesRevision?.() ?? 'none';
  if (revision !== '' && used !== revision) {
    const message = `the profiles have changed from revision ${revision} to ${used}`;
    return endUpdate(run, { state: 'FAILED', reason: 'PROFILES_CHANGED', message });
  }
  const { features, upgrades } = run.settings;
  const obstacle = whyNotUpdatable(
    reply,
    run.inventory?.version ?? '',
    features.upgrades && !upgrades.optional,
  );
  if (obstacle !== undefined) return endUpdate(run, notUpdatable(obstacle));

  return await orDeferral(compare(run, reply));
}

/** @throws the store's error */
async function compare(run: RunContext, reply: HelperReply): Promise<StepResult> {
  const { force, runId } = required(run.task.update, 'the update');
  const deliveries = required(run.deliveries, 'the deliveries');
  const match = await matchInstalled(run);
  const next = await deliveries.describe(runId, inputOf(run), reply);
  const context = {
    next,
    authorities: (await run.enrolment.issuer?.authorities()) ?? {},
    now: run.clock.now(),
  };
  if (!force && isUnchanged(match, context)) {
    // Later plans must use the input and the revision that gave this result.
    await deliveries.amend(run.task.node.identity, (each) => ({
      ...each,
      ...(configurationIdOf(each) === match.configurationId && { ...next, runId: each.runId }),
      refused: undefined,
    }));
    return endUpdate(run, { state: 'UNCHANGED' });
  }
  const staying = force ? [] : keptCertificates(match, context);
  run.delivery = next;
  run.selection = {
    kinds: credentialKinds.filter((kind) => !staying.some((each) => each.kind === kind)),
    staying,
  };
  return { kind: 'COMPLETED', tries: 1 };
}
