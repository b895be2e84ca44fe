// Executes a run's steps in order and turns every result, including an exception, into one outcome.

import type { Identity, RunId } from '../../../../shared/model/identity.ts';
import type { Rejection } from '../../model/binding.ts';
import { annotateIncomplete, incompleteStateOf } from '../../model/incomplete-run.ts';
import { type Dial, type NodeAgent, NodeCallError } from '../../model/node-agent.ts';
import type { Outcome } from '../../model/outcome.ts';
import type { Span, Tracer } from '../../model/trace.ts';
import { RunCancellation } from './cancellation.ts';
import type { Fences } from './fences.ts';
import { Progress } from './progress.ts';
import type { RunInProgress, RunResult, RunTask, StartRun } from './run.ts';
import {
  type RunContext,
  type RunDependencies,
  reportFailedAttempt,
  type StepResult,
  type VerdictResult,
} from './run-context.ts';
import { certificatesAfter, credentialExpiry } from './sent-credentials.ts';
import { provisioningSteps, type Step } from './sequence.ts';
import { Session } from './session.ts';
import { endWithOutcome } from './spans.ts';
import { recheckRight, reject } from './steps/enrol.ts';

export interface RunnerDependencies extends RunDependencies, Pick<RunContext, 'update'> {
  readonly dial: Dial;
  readonly fences: Fences;
  readonly newRunId: (identity: Identity) => RunId;
  readonly tracer?: Tracer | undefined;
}

/** The objects created for each run. */
type RunParts = Pick<RunContext, 'session' | 'cancellation' | 'progress'>;

/** A result that only an update or a renewal can have. A trace records its kind. */
interface AnyVerdict {
  readonly kind: string;
}

type End<Verdict> = Extract<StepResult, { kind: 'ENDED' | 'START_OVER' }> | VerdictResult<Verdict>;

/** Returns the function with which the scheduler starts provisioning runs. */
export function createRunner(dependencies: RunnerDependencies): StartRun {
  return (task) => startRun(dependencies, provisioningSteps, task);
}

/** Starts a run of the steps. Their context has every member of `dependencies`. */
export function startRun<Dependencies extends RunnerDependencies, Verdict extends AnyVerdict>(
  dependencies: Dependencies,
  steps: readonly Step<Dependencies & RunContext, Verdict>[],
  task: RunTask,
): RunInProgress<Outcome | Verdict> {
  const { clock, settings, fences, tokens, newRunId, update } = dependencies;
  const runId = update?.runId ?? newRunId(task.node.identity);
  const session = new Session(runId, fences.next(), tokens(), update?.kind);
  const cancellation = new RunCancellation(clock, settings.runTimeoutMs);
  const progress = new Progress(clock);
  const parts = { session, cancellation, progress };
  return new StartedRun(parts, perform(dependencies, steps, task, parts));
}

class StartedRun<Result> implements RunInProgress<Result> {
  readonly finished: Promise<RunResult<Result>>;
  readonly progress: Progress;
  readonly #session: Session;
  readonly #cancellation: RunCancellation;

  constructor({ session, cancellation, progress }: RunParts, finished: Promise<RunResult<Result>>) {
    this.#session = session;
    this.#cancellation = cancellation;
    this.progress = progress;
    this.finished = finished;
  }

  get runId() {
    return this.#session.runId;
  }

  get fence() {
    return this.#session.fence;
  }

  get bootId() {
    return this.#session.bootId;
  }

  interrupt(cause: Parameters<RunInProgress['interrupt']>[0]): void {
    this.#cancellation.interrupt(cause);
  }

  settle(): void {
    this.#cancellation.settle();
  }

  shortenDeadlines(graceMs: number): void {
    this.#cancellation.shortenDeadlines(graceMs);
  }
}

async function perform<Dependencies extends RunnerDependencies, Verdict extends AnyVerdict>(
  dependencies: Dependencies,
  steps: readonly Step<Dependencies & RunContext, Verdict>[],
  task: RunTask,
  parts: RunParts,
): Promise<RunResult<Outcome | Verdict>> {
  const { clock, confirmations, dial, tracer } = dependencies;
  const { session, cancellation, progress } = parts;
  const { runId } = session;
  const startedAt = clock.monotonic();
  const span = tracer?.startRun({ identity: task.node.identity, runId, queuedMs: task.queuedMs ?? 0 });
  // Yield, so that the caller publishes RUN_STARTED before the first step event.
  await Promise.resolve();
  if (task.incompleteRun !== undefined) warnOfIncompleteRun(dependencies, task, session, task.incompleteRun);
  let agent: NodeAgent | undefined;
  let run: (Dependencies & RunContext) | undefined;
  let end: End<Verdict>;
  let { fetched } = task;
  try {
    agent = dial(task.node);
    run = { task, agent, fetched, ...dependencies, ...parts };
    end = await executeSteps(steps, run, span);
    fetched = run.fetched;
  } catch (error) {
    end = { kind: 'ENDED', outcome: outcomeOfError(error, dependencies, task, parts) };
    endWithOutcome(run?.span, end.outcome);
  }
  endWithOutcome(span, end.outcome);
  agent?.close();
  cancellation.close();
  const incomplete = end.kind === 'VERDICT' ? undefined : incompleteStateOf(end.outcome, run?.configured);
  const provisioned = end.outcome.kind === 'PROVISIONED';
  confirmations.runEnded(runId, { provisioned, incomplete, fence: session.fence });
  const durationMs = clock.monotonic() - startedAt;
  const lastStep = progress.step;
  const configurationDigest = run?.configurationDigest;
  const annotated = end.kind === 'VERDICT' ? end.outcome : annotateIncomplete(end.outcome, incomplete);
  const credentialExpiresAt = run?.configurationDigest === undefined ? undefined : credentialExpiry(run);
  return {
    runId,
    outcome: annotated,
    fetched,
    incomplete,
    configurationDigest,
    credentialExpiresAt,
    certificates: run?.configurationDigest === undefined ? undefined : certificatesAfter(run),
    profile: run?.reply?.profile?.name ? run.reply.profile : undefined,
    durationMs,
    lastStep,
  };
}

function warnOfIncompleteRun(
  { log }: RunnerDependencies,
  { node }: RunTask,
  session: Session,
  by: RunId,
): void {
  const fields = { identity: node.identity, run_id: session.runId };
  log.warn(
    { event: 'incomplete_run_retried', ...fields },
    `run ${by} sent this node its configuration and could not restart it: it is run again`,
  );
}

/**
 * Converts an exception to an outcome. A NodeCallError means that dialling was refused; anything else is a
 * bug.
 */
function outcomeOfError(
  error: unknown,
  { events, log }: RunnerDependencies,
  task: RunTask,
  { session, progress }: RunParts,
): Outcome {
  if (error instanceof NodeCallError) {
    const { message } = error;
    progress.enter('IDENTIFY', 1);
    const failure = { code: '', reason: 'UNREACHABLE', message, willRetry: false, durationMs: 0 } as const;
    reportFailedAttempt({ events, task, session, progress }, { step: 'IDENTIFY', attempt: 1, ...failure });
    return { kind: 'FAILED', reason: 'UNREACHABLE', message };
  }
  const fields = { identity: task.node.identity, run_id: session.runId, err: error };
  log.error({ event: 'run_internal_error', ...fields }, 'run failed: internal error');
  return { kind: 'FAILED', reason: 'RPC_FAILED', message: 'internal error' };
}

/** Executes the steps, and starts over once if the node's keys changed. */
async function executeSteps<Run extends RunContext, Verdict extends AnyVerdict>(
  steps: readonly Step<Run, Verdict>[],
  run: Run,
  runSpan: Span | undefined,
): Promise<End<Verdict>> {
  const first = await executePass(steps, run, runSpan);
  if (first.kind !== 'START_OVER') return first;
  // Credentials issued for the old keys are useless.
  run.credentials = undefined;
  run.certificates = undefined;
  return await executePass(steps, run, runSpan);
}

async function executePass<Run extends RunContext, Verdict extends AnyVerdict>(
  steps: readonly Step<Run, Verdict>[],
  run: Run,
  runSpan: Span | undefined,
): Promise<End<Verdict>> {
  for (const { name, gate, maxAttempts, execute, prepare, delivers } of steps) {
    const withdrawn = delivers && gate(run) ? await checkDelivery(run, prepare) : undefined;
    if (withdrawn?.kind === 'VERDICT') return withdrawn;
    // After a freeze, a reply can arrive before the timer that reports the lapsed lease.
    if (run.hasLease?.() === false) run.cancellation.interrupt('NO_LEASE');
    // The step starts synchronously after this check, so it need not repeat it.
    if (run.cancellation.end !== undefined) return { kind: 'ENDED', outcome: run.cancellation.end };
    if (!gate(run)) continue;
    run.progress.enter(name, maxAttempts);
    const startedAt = run.clock.monotonic();
    run.span = runSpan?.child(name);
    const result = withdrawn ? reject(run, name, withdrawn, 0) : await execute(run, maxAttempts);
    if (result.kind !== 'COMPLETED' && result.kind !== 'SKIPPED') {
      endWithOutcome(run.span, result.outcome);
      return result;
    }
    run.span?.end();
    if (result.kind === 'SKIPPED') continue;
    const { identity } = run.task.node;
    const durationMs = run.clock.monotonic() - startedAt;
    const { runId } = run.session;
    run.events.publish({
      type: 'STEP_COMPLETED',
      identity,
      runId,
      step: name,
      tries: result.tries,
      durationMs,
    });
    if (result.outcome !== undefined) return { kind: 'ENDED', outcome: result.outcome };
  }
  throw new Error('the sequence ended without an outcome');
}

/** Prepares a delivery, and then checks the node's token or binding again. Returns the reason not to deliver, if any. */
async function checkDelivery<Run extends RunContext, Verdict>(
  run: Run,
  prepare: Step<Run, Verdict>['prepare'],
): Promise<Rejection | VerdictResult<Verdict> | undefined> {
  const withdrawn = await prepare?.(run);
  return withdrawn ?? (await recheckRight(run));
}
