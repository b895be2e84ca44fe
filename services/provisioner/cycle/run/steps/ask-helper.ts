// HELPER step: calls the site's profiles or helper, which decide the node's configuration.

import { HelperError, type HelperReply } from '../../../model/helper.ts';
import { ProfileError } from '../../../model/profile.ts';
import { deferralOf, refusalOf } from '../decision.ts';
import { cancelledByBreaker } from '../helper-breaker.ts';
import { failStep, inputOf, type RunContext, required, type StepResult } from '../run-context.ts';
import { usesNodeKey } from './enrol.ts';
import { orDeferral } from './store-delivery.ts';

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

export async function askHelper(run: RunContext, profilesOnly = false): Promise<StepResult> {
  const { cancellation, clock, progress, breaker } = run;
  const { runId } = run.session;
  if (!breaker.allowsCall(runId)) return { kind: 'ENDED', outcome: cancelledByBreaker };
  cancellation.markHelperNeeded();
  const startedAt = clock.monotonic();
  const aborter = new AbortController();
  const off = cancellation.onChange(() => {
    if (cancellation.end !== undefined) aborter.abort();
  });
  // Waiting for a helper slot is not the node's fault, so it does not count towards the run timeout.
  cancellation.pauseTimeout();
  progress.waitForHelperSlot();
  try {
    run.reply = await run.helper.ask(inputOf(run), aborter.signal, {
      span: run.span,
      profilesOnly,
      onStart: () => {
        cancellation.resumeTimeout();
        progress.waitForHelper();
      },
    });
  } catch (error) {
    if (error instanceof ProfileError) {
      const { reason, message } = error;
      return failStep(run, 'HELPER', { kind: 'FAILED', reason, message }, clock.monotonic() - startedAt);
    }
    if (error instanceof HelperError) {
      const { reason, message } = error;
      const failure = { kind: 'FAILED', reason, message } as const;
      failStep(run, 'HELPER', failure, clock.monotonic() - startedAt);
      return { kind: 'ENDED', outcome: breaker.failed(runId, failure) };
    }
    if (cancellation.end === undefined) throw error;
    return { kind: 'ENDED', outcome: cancellation.end };
  } finally {
    cancellation.resumeTimeout();
    progress.clearWait();
    off();
  }
  cancellation.markHelperDone();
  // A profile's reply counts too, so that a failing fallback helper does not hold up the nodes that do not need it.
  breaker.answered();
  run.ignoredUpgrades?.observe(run, run.reply);
  if (run.reply.refuse && usesNodeKey(run)) await run.bindings?.withdraw(required(run.node, 'the node'));
  return decided(run.reply);
}

/** `refuse` takes precedence over `defer`, and both over `shutdown`. */
function decided(reply: HelperReply): StepResult {
  if (reply.refuse) return { kind: 'COMPLETED', tries: 1, outcome: refusalOf(reply) };
  const deferral = deferralOf(reply);
  if (deferral === undefined) return { kind: 'COMPLETED', tries: 1 };
  const cause = reply.deferralCause ?? (reply.profile ? 'PROFILE_DEFERRED' : 'HELPER_DEFERRED');
  return { kind: 'COMPLETED', tries: 1, outcome: { kind: 'DEFERRED', cause, ...deferral } };
}
