// Finds the problems of the services, with their remedies.

import type {
  GetStatusResponse,
  PauseStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { ListWebhooksResponse } from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { problemOf, unownedNote } from '../../cluster/lines.js';
import { sentence } from '../../hosts/why.js';
import {
  breakerLine,
  credentialLine,
  discoveryLines,
  logLines,
  profilesLines,
} from '../../status/dependencies.js';
import { type Extra, webhookStatusLines } from '../../status/extras.js';
import type { StyledText } from '../../text/style.js';
import { formatSince } from '../../text/time.js';
import type { View } from '../../text/view.js';
import type { Banner, Tone } from '../protocol.js';
import { capitalise, toned } from './tones.js';

const replaceCredential = 'Replace the file. The provisioner reloads it without a restart.';

/** The title and the advice of each problem. */
const problems = {
  notReady: ['The provisioner is not ready.', "Run `slipway status`, and check the provisioner's log."],
  totals: ['The node totals are out of date.', 'Check that the provisioner can reach its database.'],
  partitions: ['The cluster is incomplete.', 'Start a member, and check that it can reach the database.'],
  members: [
    'A cluster member has a problem.',
    'Start the member or check its log. `slipway cluster` has the details.',
  ],
  breaker: [
    "The helper's circuit breaker is open.",
    'Fix the helper, and check it with `slipway helper test`. Runs resume after the next successful probe.',
  ],
  profiles: ['The profiles are invalid.', 'Correct the files, and check them with `slipway profiles check`.'],
  credentialFile: ['A credential file is invalid.', replaceCredential],
  credentialUnusable: ['A credential is unusable.', replaceCredential],
  credentialExpiring: ['A credential expires soon.', replaceCredential],
  discovery: [
    'Discovery is unreachable.',
    'Start discovery, and check that the provisioner can reach its address.',
  ],
  log: ['Events are not being stored.', 'Free space in `data_dir` or, in a cluster, check the database.'],
  webhook: [
    'A webhook is failing.',
    'Fix the receiver, and delivery continues by itself. If it rejects one event, run `slipway webhooks skip NAME`.',
  ],
} as const;

/** @param totalsError why the node totals could not be refreshed */
export function bannersOf(status: GetStatusResponse, totalsError: string | undefined, view: View): Banner[] {
  const banners = statusBanners(status, view);
  if (totalsError === undefined) return banners;
  return [...banners, problem('totals', capitalise(totalsError))];
}

export function webhookBanners(webhooks: Extra<ListWebhooksResponse>): Banner[] {
  return webhookStatusLines(webhooks)
    .filter((line) => toned(line).tone === 'bad')
    .flatMap((line) => ifHighlighted('webhook', line));
}

function statusBanners(status: GetStatusResponse, view: View): Banner[] {
  const { pause, breaker, credentials, discoveries, log, ready, notReadyBecause } = status;
  const banners = [
    ...pauseBanner(pause, view),
    ...clusterBanners(status),
    ...ifHighlighted('breaker', breakerLine(breaker, view)),
    ...profilesLines(status.profiles, view).flatMap((line) => ifHighlighted('profiles', line)),
    ...credentials.flatMap((credential) => {
      const line = credentialLine(credential, view);
      if (credential.usable && credential.message !== '') return ifHighlighted('credentialFile', line);
      const isBad = toned(line).tone === 'bad';
      return ifHighlighted(isBad ? 'credentialUnusable' : 'credentialExpiring', line);
    }),
    ...discoveries
      .flatMap((discovery) => discoveryLines(discovery, view))
      .flatMap((line) => ifHighlighted('discovery', line)),
    ...(log?.failing ? logLines(log) : []).slice(1, 2).flatMap((line) => ifHighlighted('log', line)),
  ];
  if (ready || banners.some(({ tone }) => tone === 'bad')) return banners;
  return [problem('notReady', capitalise(printable(notReadyBecause))), ...banners];
}

/** `slipway status` highlights exactly the lines that need attention. */
function ifHighlighted(kind: keyof typeof problems, line: StyledText): Banner[] {
  const { text, tone } = toned(line);
  return tone === 'neutral' ? [] : [problem(kind, text, tone)];
}

function problem(kind: keyof typeof problems, text: string, tone: Tone = 'bad'): Banner {
  const [title, advice] = problems[kind];
  return { title, text: sentence(text), tone, advice, link: { label: 'How to fix it', page: 'services' } };
}

/** A member's problem is only a warning while every node has an owner. */
function clusterBanners({ cluster }: GetStatusResponse): Banner[] {
  if (cluster === undefined) return [];
  const members = cluster.members.flatMap((member) => {
    const cause = problemOf(member);
    return cause === undefined ? [] : [`${printable(member.name)}: ${cause}`];
  });
  return [
    ...unownedNote(cluster).map((note) => problem('partitions', note)),
    ...(members.length === 0 ? [] : [problem('members', members.join('. '), 'warning')]),
  ];
}

function pauseBanner(pause: PauseStatus | undefined, view: View): Banner[] {
  if (pause?.byOperator !== true) return [];
  const by = pause.by === '' ? '' : ` by ${printable(pause.by)}`;
  const message = pause.message === '' ? '' : `: ${printable(pause.message)}`;
  const text = sentence(`Paused${by} ${formatSince(pause.since, view)}${message}`);
  return [{ title: 'Provisioning is paused.', text, tone: 'warning' }];
}
