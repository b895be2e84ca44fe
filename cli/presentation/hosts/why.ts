// Explains a node in plain words, for `slipway why` and the top of the dashboard's node page.

import { NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { type GetHostResponse, WaitCause } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { type History, undoAdviceFor } from '../describe/attention.ts';
import { adviceLine, causeOf, healthOf, healthStyles, isFreeze, summaryOf } from '../describe/findings.ts';
import { describeWaitCause } from '../describe/wait-causes.ts';
import { unexplainedRefusals } from '../fleet/refusals.ts';
import { printableLines } from '../text/multiline.ts';
import { sentence } from '../text/sentence.ts';
import { colourise, type StyledText } from '../text/style.ts';
import { formatTime } from '../text/time.ts';
import type { View } from '../text/view.ts';
import { indented } from '../text/wrap.ts';
import { hostDetails } from './details.ts';

/** All text is safe for a terminal. */
export interface Explanation {
  /** A sentence such as `web-1 is well.` */
  readonly verdict: StyledText;
  readonly summary: string;
  /** The lines of a hook's output or of another message. */
  readonly details: readonly string[];
  /** The advice and the next automatic attempt, if there are any. */
  readonly nextSteps: readonly string[];
  /** A paragraph for each problem that the advice does not cover. */
  readonly otherProblems: readonly string[];
}

const statesBeforeAttempt: readonly NodeState[] = [
  NodeState.WAITING,
  NodeState.FAILED,
  NodeState.DEFERRED,
  NodeState.REFUSED,
];

/** A more urgent finding must not hide these INFO findings, which explain a missed change or a stale state. */
const alwaysShown: readonly string[] = ['FROZEN', 'UPGRADE_IGNORED', 'NOT_SEEN_SINCE_RESTORE'];

/** An attempt follows the end of these waits, unless another wait remains. */
const delays: readonly WaitCause[] = [WaitCause.BACKOFF, WaitCause.DEFERRED, WaitCause.HOLD];

/** Falls back to the host's details if the provisioner has not diagnosed the node. */
export function whyLines(response: GetHostResponse, view: View, history: History = {}): string[] {
  const explanation = explainNode(response, view, history);
  if (explanation === undefined) return hostDetails(response, view);
  const { verdict, summary, details, nextSteps, otherProblems } = explanation;
  const hint = 'Add --verbose for the details and the next step of each problem.';
  return [
    colourise(verdict, view),
    ...indented(summary, 0, view.columns),
    ...details.flatMap((line) => indented(line, 2, view.columns)),
    ...section(nextSteps, view),
    ...(otherProblems.length === 0 ? [] : section([...otherProblems, hint], view)),
  ];
}

function section(paragraphs: readonly string[], view: View): string[] {
  return paragraphs.length === 0
    ? []
    : ['', ...paragraphs.flatMap((text) => indented(text, 0, view.columns))];
}

/**
 * Returns undefined if the node has no record, or a health that this version does not know.
 *
 * @param history to name the undo of a change that has failed on the node
 */
export function explainNode(
  response: GetHostResponse,
  view: View,
  history: History = {},
): Explanation | undefined {
  const { record } = response;
  const health = record && healthOf(record);
  if (record === undefined || health === undefined) return undefined;
  const shown = record.findings.filter(
    (finding, index) =>
      index === 0 ||
      (!finding.secondary && (finding.severity !== 'INFO' || alwaysShown.includes(finding.code))),
  );
  const [first, ...others] = shown;
  return {
    verdict: { text: `${printable(record.identity)} is ${health}.`, style: healthStyles[health] ?? 'title' },
    summary:
      sentence(`It ${summaryOf(record)}`) + (response.matchesNoProfile ? ' No profile matches it.' : ''),
    details: first === undefined || isFreeze(first) ? [] : printableLines(first.details),
    nextSteps: [
      adviceLine(first?.advice ?? ''),
      undoAdviceFor(record, history),
      nextAttempt(response, view),
    ].filter(Boolean),
    otherProblems: [
      ...others.map((finding) => sentence(`Also, it ${causeOf(finding)}`)),
      ...unexplainedRefusals(response, shown, view),
    ],
  };
}

function nextAttempt({ record, waits }: GetHostResponse, view: View): string {
  const [first] = waits;
  if (record?.state === NodeState.RUNNING && first?.details) return sentence(printable(first.details));
  if (record === undefined || !statesBeforeAttempt.includes(record.state)) return '';
  const blocker = waits.find(({ cause }) => !delays.includes(cause) && cause !== WaitCause.CONFIRMATION);
  if (blocker?.cause === WaitCause.SIGHTING) return "The next attempt follows the node's next report.";
  if (blocker !== undefined) return `The next attempt waits for ${describeWaitCause(blocker.cause)}.`;
  const delay = waits.find(({ cause }) => delays.includes(cause));
  if (delay?.until === undefined) return '';
  const time = formatTime(new Date(Math.max(delay.until.getTime(), view.now)), view);
  // After a hold, only the node's next report starts a run.
  return `The next attempt is ${time}${delay.cause === WaitCause.HOLD ? ', at the earliest' : ''}.`;
}
