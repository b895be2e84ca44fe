// Builds the timeline of a run's steps from its events.

import type { Event } from '../../../shared/gen/slipway/provisioner/v1/events.ts';
import { Outcome, Step } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import type { Run } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { fromDuration } from '../../../shared/grpc/time.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { styledRunStatus } from '../../presentation/describe/outcomes.ts';
import { stepName } from '../../presentation/describe/states.ts';
import { describeEvent } from '../../presentation/events/details.ts';
import { runNotes } from '../../presentation/hosts/runs.ts';
import { capitalise, sentence } from '../../presentation/text/sentence.ts';
import { formatSpan, formatTime, formatWireDuration } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { RunTimeline, TimelineStep, Tone } from '../protocol.ts';
import { eventRow } from './events.ts';
import { toned } from './tones.ts';

const maxUpdates = 20;

/** All attempts at one step. Times are Unix milliseconds. */
interface Span {
  readonly step: Step;
  readonly start: number;
  end: number;
  attempts: number;
  tone: Tone;
  /** True until the step succeeds or fails for the last time. */
  open: boolean;
  readonly errors: string[];
}

/** @param events the node's events, oldest first */
export function runTimeline(run: Run, events: readonly Event[], view: View): RunTimeline {
  const spans = spansOf(
    events.filter(({ runId }) => runId === run.runId),
    view,
  );
  const start = Math.min(run.startedAt?.getTime() ?? Number.POSITIVE_INFINITY, spans[0]?.start ?? view.now);
  const end = Math.max(start + fromDuration(run.duration), spans.at(-1)?.end ?? start);
  const isRunning = run.outcome === Outcome.UNSPECIFIED && !run.earlier;
  if (isRunning) extendCurrentStep(spans, run.lastStep, start, end);
  const length = Math.max(end - start, 1);
  const steps = spans.map(
    ({ step, tone, attempts, errors, ...span }): TimelineStep => ({
      name: stepName(step).toLowerCase().replaceAll('_', '-'),
      tone,
      offset: (span.start - start) / length,
      width: (span.end - span.start) / length,
      duration: formatSpan(span.end - span.start),
      attempts,
      errors,
    }),
  );
  return {
    id: printable(run.runId),
    status: toned(styledRunStatus(run)),
    started: formatTime(run.startedAt, view),
    duration: formatWireDuration(run.duration),
    notes: runNotes(run, view).map((note) => sentence(capitalise(note))),
    steps,
  };
}

/** Returns the updates and renewals, which have no step events. @param events the node's events, oldest first */
export function updateTimelines(events: readonly Event[], view: View): RunTimeline[] {
  const starts = events.filter(({ details }) => details?.$case === 'updateStarted');
  return starts.slice(-maxUpdates).map((start) => {
    const own = events.filter(({ runId }) => runId === start.runId);
    // The node's result can arrive before the provisioner's part has ended.
    const last =
      own.findLast(
        ({ details }) => details?.$case === 'updateConfirmed' || details?.$case === 'updateFailed',
      ) ??
      own.at(-1) ??
      start;
    return {
      id: printable(start.runId),
      status: eventRow(last, view).type,
      started: formatTime(start.time, view),
      duration: last === start ? '' : formatSpan(Number(last.time) - Number(start.time)),
      notes: [...new Set([start, last])].map((event) => sentence(eventRow(event, view).details)),
      steps: [],
    };
  });
}

function spansOf(events: readonly Event[], view: View): Span[] {
  const spans: Span[] = [];
  for (const event of events) {
    const { details, time } = event;
    if (time === undefined || (details?.$case !== 'stepCompleted' && details?.$case !== 'stepFailed'))
      continue;
    const { step, duration } = details.value;
    const end = time.getTime();
    let span = spans.at(-1);
    if (span?.step !== step || !span.open) {
      span = {
        step,
        start: end - fromDuration(duration),
        end,
        attempts: 1,
        tone: 'good',
        open: true,
        errors: [],
      };
      spans.push(span);
    }
    span.end = end;
    if (details.$case === 'stepCompleted') {
      span.attempts = details.value.tries;
      span.open = false;
      span.tone = span.errors.length > 0 ? 'warning' : 'good';
    } else {
      span.attempts = details.value.attempt;
      span.open = details.value.willRetry;
      span.tone = 'bad';
      span.errors.push(describeEvent(event, view));
    }
  }
  return spans;
}

/** A step in progress has no event yet, unless one of its attempts has failed. */
function extendCurrentStep(spans: Span[], step: Step, runStart: number, now: number): void {
  const last = spans.at(-1);
  if (last?.step === step) {
    if (last.open) Object.assign(last, { end: now, tone: 'active' });
  } else if (step !== Step.UNSPECIFIED && !spans.some((span) => span.step === step)) {
    spans.push({
      step,
      start: last?.end ?? runStart,
      end: now,
      attempts: 1,
      tone: 'active',
      open: true,
      errors: [],
    });
  }
}
