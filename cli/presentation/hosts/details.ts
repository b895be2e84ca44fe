// Formats `slipway host`: the host's record, waits and runs.

import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { HostState, Step } from '../../../shared/gen/slipway/provisioner/v1/host.js';
import {
  Confirmation,
  type GetHostResponse,
  Host,
  type Run,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { displayAddress, routeOf } from '../../../shared/model/route.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { describeFindings, healthOf, healthStyles } from '../describe/findings.js';
import { describeRunMessage, outcomeName, styledRunStatus } from '../describe/outcomes.js';
import { styledState } from '../describe/states.js';
import { describeWaitCause } from '../describe/wait-causes.js';
import { describeBinding } from '../fleet/identities.js';
import { shortMessage, styledNodeState } from '../fleet/lines.js';
import { enumName } from '../text/enum-name.js';
import { formatFields } from '../text/fields.js';
import { joinLines } from '../text/multiline.js';
import { colourise, plainText, type StyledText } from '../text/style.js';
import { type Column, table } from '../text/table.js';
import { formatClock, formatSince, formatTime, formatWireDuration } from '../text/time.js';
import type { View } from '../text/view.js';
import { describeActivationFailure } from './activation-failure.js';
import { positionOrStep } from './rows.js';
import { wasTakenOver } from './run-history.js';
import { upkeepFields } from './upkeep.js';

export function hostDetails(response: GetHostResponse, view: View): string[] {
  const { host, record, waits, runs, provisionerStartedAt } = response;
  const shown = host ?? Host.create();
  const health = record && healthOf(record);
  const failure = describeActivationFailure(runs, view);
  return [
    colourise({ text: printable(shown.identity), style: 'title' }, view),
    ...formatFields(
      [
        ['health', health === undefined ? '' : { text: health, style: healthStyles[health] }],
        ['state', record === undefined ? stateLine(shown, view) : recordLine(record, view)],
        [
          'scheduling',
          record === undefined || shown.state === HostState.RELEASED ? '' : stateLine(shown, view),
        ],
        ['until', formatTime(shown.stateUntil, view)],
        [
          'waiting for',
          waits.map(({ cause, until }) =>
            [describeWaitCause(cause), formatTime(until, view)].filter(Boolean).join(', '),
          ),
        ],
        ['address', printable(displayAddress(record?.address || shown.address))],
        ['route', shown.address === '' ? '' : routeOf(shown.address)],
        ['boot', printable(shown.bootId)],
        ['version', printable(shown.version)],
        ...upkeepFields(response, view),
        [
          'findings',
          describeFindings(record?.findings ?? [], view).flatMap(
            ({ heading, style, details, advice }): StyledText[] => [
              { text: heading, style },
              ...details,
              advice,
            ],
          ),
        ],
        ['node key', describeBinding(response.binding, view)],
        ['certificate', Buffer.from(shown.certificateSha256).toString('hex')],
        ['discovery', printable(shown.discovery)],
        ['owner', printable(shown.owner ?? '')],
        ['admitted', formatTime(shown.admittedAt, view)],
        ['sighted', formatTime(shown.lastSightedAt, view)],
        ['run', printable(shown.runId)],
        ['failed', shown.failuresInARow === 0 ? '' : `${count(shown.failuresInARow, 'run')} in a row`],
        ['last run', outcomeName({ outcome: shown.lastOutcome, reason: shown.lastReason })],
        ['', joinLines(shown.lastMessage)],
        [
          'activation',
          failure === undefined ? '' : [{ text: failure.summary, style: 'bad' }, ...failure.output],
        ],
        [
          'restarted',
          runs.some(({ earlier }) => earlier) && !wasTakenOver(runs, provisionerStartedAt)
            ? restartLine(provisionerStartedAt, view)
            : '',
        ],
      ],
      view,
    ),
    ...(runs.length === 0 ? [] : ['', ...runTable(runs, view)]),
  ];
}

function restartLine(startedAt: Date | undefined, view: View): string {
  return `the provisioner, ${formatTime(startedAt, view)}; earlier runs were read from the event log`;
}

function recordLine(record: NodeRecord, view: View): StyledText {
  const { text, style } = styledNodeState(record);
  // The message of the last run has its own line.
  const cause = printable(record.reason) || (record.state === NodeState.DEFERRED ? '' : shortMessage(record));
  return { text: [text, formatSince(record.stateSince, view), cause].filter(Boolean).join(', '), style };
}

function stateLine(host: Host, view: View): StyledText {
  const state = styledState(host.state, positionOrStep(host));
  const time = host.state === HostState.RELEASED ? '' : formatSince(host.stateSince, view);
  return {
    text: [plainText(state), time].filter(Boolean).join(', '),
    style: typeof state === 'string' ? undefined : state.style,
  };
}

const columns: readonly Column[] = [
  { title: 'STARTED', noTruncate: true },
  { title: 'TOOK', alignRight: true },
  { title: 'OUTCOME', noTruncate: true },
  { title: 'LAST STEP' },
  { title: 'CONFIRMED' },
  { title: 'RUN', optional: true },
  { title: 'MESSAGE', optional: true },
];

function runTable(runs: readonly Run[], view: View): string[] {
  const rows = runs.map((run): StyledText[] => [
    run.startedAt === undefined ? '' : formatClock(run.startedAt, view),
    formatWireDuration(run.duration),
    styledRunStatus(run),
    enumName(Step, run.lastStep),
    confirmationLabel(run),
    printable(run.runId),
    { text: describeRunMessage(run), style: 'quiet' },
  ]);
  return table(columns, rows, view);
}

function confirmationLabel({ confirmation, unsettled }: Run): string {
  const word = enumName(Confirmation, confirmation).toLowerCase().replaceAll('_', ' ');
  return unsettled && word !== '' ? `${word}, unsettled` : word;
}
