// Executes a run's steps in order and turns every result, including an exception, into one outcome.

import type { Identity, RunId } from '../../../../shared/model/identity.js';
import { annotateIncomplete, incompleteStateOf } from '../../model/incomplete-run.js';
import { type Dial, type NodeAgent, NodeCallError } from '../../model/node-agent.js';
import type { Outcome } from '../../model/outcome.js';
import type { Span, Tracer } from '../../model/trace.js';
import { RunCancellation } from './cancellation.js';
import type { Fences } from './fences.js';
import { Progress } from './progress.js';
import type { RunInProgress, RunResult, RunTask, StartRun, UpdateOutcome, UpdateVerdict } from './run.js';
import {
  type RunContext,
  type RunDependencies,
  reportFailedAttempt,
  type StepResult,
} from './run-context.js';
import { certificatesAfter, credentialExpiry } from './sent-credentials.js';
import { sequence } from './sequence.js';
import { Session } from './session.js';
import { endWithOutcome } from './spans.js';
import { recheckRight, reject } from './steps/enrol.js';
import { isVerdict } from './steps/update-verdict.js';

export interface RunnerDependencies extends RunDependencies {
  readonly dial: Dial;
  readonly fences: Fences;
  readonly newRunId: (identity: Identity) => RunId;
  readonly tracer?: Tracer | undefined;
}

/** Returns the function with which the fleet starts runs. */
export function createRunner(dependencies: RunnerDependencies): StartRun {
  return runnerOf<never>(dependencies, ({ kind }) => {
    throw new Error(`a provisioning run cannot end as ${kind}`);
  });
}

/** Returns the verdict if this kind of run can end with one, and otherwise throws. */
type AcceptVerdict<Verdict> = (verdict: UpdateVerdict) => Verdict;

function runnerOf<Verdict extends UpdateVerdict>(
  dependencies: RunnerDependencies,
  accept: AcceptVerdict<Verdict>,
): StartRun<Outcome | Verdict> {
  const { clock, settings, fences, tokens, newRunId } = dependencies;
  return (task) => {
    const runId = task.update?.runId ?? newRunId(task.node.identity);
    const session = new Session(runId, fences.next(), tokens(), task.update?.kind);
    const cancellation = new RunCancellation(clock, settings.runTimeoutMs);
    const progress = new Progress(clock);
    return new Run(
      session,
      cancellation,
      progress,
      perform(dependencies, task, { session, cancellation, progress }, accept),
    );
  };
}

/** Like {@link createRunner}, for updates and renewals. Their own events replace those of steps and confirmations. */
export function createUpdateRunner(dependencies: RunnerDependencies): StartRun<UpdateOutcome> {
  const ignore = () => {};
  const forUpdates: RunnerDependencies = {
    ...dependencies,
    settings: { ...dependencies.settings, restartSplayMs: 0 },
    events: { publish: ignore },
    confirmations: { expect: ignore, runEnded: ignore },
    // A helper that fails only for configured nodes must not keep new ones from being provisioned.
    breaker: { allowsCall: () => true, answered: ignore, failed: (_runId, failure) => failure },
  };
  return runnerOf(forUpdates, (verdict) => verdict);
}

class Run<End> implements RunInProgress<End> {
  readonly finished: Promise<RunResult<End>>;
  readonly progress: Progress;
  readonly #session: Session;
  readonly #cancellation: RunCancellation;

  constructor(
    session: Session,
    cancellation: RunCancellation,
    progress: Progress,
    finished: Promise<RunResult<End>>,
  ) {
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

/** The objects created for each run. */
type RunParts = Pick<RunContext, 'session' | 'cancellation' | 'progress'>;

async function perform<Verdict extends UpdateVerdict>(
  dependencies: RunnerDependencies,
  task: RunTask,
  parts: RunParts,
  accept: AcceptVerdict<Verdict>,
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
  let run: RunContext | undefined;
  let outcome: Outcome | Verdict;
  let { fetched } = task;
  try {
    agent = dial(task.node);
    run = { task, agent, fetched, ...dependencies, ...parts };
    const end = await executeSteps(run, span);
    outcome = isVerdict(end) ? accept(end) : end;
    fetched = run.fetched;
  } catch (error) {
    outcome = outcomeOfError(error, dependencies, task, parts);
    endWithOutcome(run?.span, outcome);
  }
  endWithOutcome(span, outcome);
  agent?.close();
  cancellation.close();
  const incomplete = isVerdict(outcome) ? undefined : incompleteStateOf(outcome, run?.configured);
  const provisioned = outcome.kind === 'PROVISIONED';
  confirmations.runEnded(runId, { provisioned, incomplete, fence: session.fence });
  const durationMs = clock.monotonic() - startedAt;
  const lastStep = progress.step;
  const configurationDigest = run?.configurationDigest;
  const annotated = isVerdict(outcome) ? outcome : annotateIncomplete(outcome, incomplete);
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
    report: run?.report,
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
async function executeSteps(run: RunContext, runSpan: Span | undefined): Promise<UpdateOutcome> {
  const first = await executePass(run, runSpan);
  if (first.kind !== 'START_OVER') return first.outcome;
  // Credentials issued for the old keys are useless.
  run.credentials = undefined;
  run.certificates = undefined;
  return (await executePass(run, runSpan)).outcome;
}

async function executePass(
  run: RunContext,
  runSpan: Span | undefined,
): Promise<Extract<StepResult, { kind: 'ENDED' | 'VERDICT' | 'START_OVER' }>> {
  for (const { name, gate, maxAttempts, execute, prepare, delivers } of sequence) {
    const withdrawn =
      delivers && gate(run) ? ((await prepare?.(run)) ?? (await recheckRight(run))) : undefined;
    if (withdrawn !== undefined && isVerdict(withdrawn)) return { kind: 'VERDICT', outcome: withdrawn };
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
