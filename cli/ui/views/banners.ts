// Formats the problems of the services as banners, with their remedies.

import type { SiteProblem } from '../../../shared/gen/slipway/provisioner/v1/problems.js';
import type {
  GetStatusResponse,
  PauseStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { ListWebhooksResponse } from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { problemOf, unownedNote } from '../../presentation/status/cluster.js';
import {
  breakerLine,
  credentialLine,
  discoveryLines,
  logLines,
  problemText,
  profilesLines,
} from '../../presentation/status/dependencies.js';
import { type Extra, webhookStatusLines } from '../../presentation/status/extras.js';
import { sentence } from '../../presentation/text/sentence.js';
import type { StyledText } from '../../presentation/text/style.js';
import { formatSince } from '../../presentation/text/time.js';
import type { View } from '../../presentation/text/view.js';
import type { Banner, Tone } from '../protocol.js';
import { capitalise, toned } from './tones.js';

/** The title of each kind of the site's problems. */
const titles: Readonly<Record<string, string>> = {
  CREDENTIAL_EXPIRY: 'A credential expires soon.',
  STORE_UNWRITABLE: 'The store cannot be written.',
  SIGNER_UNAVAILABLE: 'A credential is unusable.',
  FILE_INVALID: 'A credential file is invalid.',
  PROFILES_INVALID: 'The profiles are invalid.',
  NO_REVISION: 'No profiles are in use.',
  HELPER_FAILING: "The helper's circuit breaker is open.",
  SIZE_LIMIT: 'The site is close to a limit on its size.',
  DISCOVERY_UNREACHABLE: 'Discovery is unreachable.',
};

/** The overview shows these kinds in more detail, with links to the affected objects. */
const detailedKinds =
  /^(?:NODE_CREDENTIALS|ENROLMENT_CLOSED|ROLLOUT_UNRESOLVED|WEBHOOK_FAILING|MEMBER_DOWN|MEMBERS_DIFFER)$/;

const link = { label: 'How to fix it', page: 'services' } as const;

/** The title and the advice of each problem that the dashboard finds itself. */
const problems = {
  notReady: ['The provisioner is not ready.', "Run `slipway status`, and check the provisioner's log."],
  totals: ['The node totals are out of date.', 'Check that the provisioner can reach its database.'],
  partitions: ['The cluster is incomplete.', 'Start a member, and check that it can reach the database.'],
  members: [
    'A cluster member has a problem.',
    'Start the member or check its log. `slipway cluster` has the details.',
  ],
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
    .map((line) => problem('webhook', toned(line).text));
}

function statusBanners(status: GetStatusResponse, view: View): Banner[] {
  const { pause, siteProblems, ready, notReadyBecause } = status;
  const banners = [
    ...pauseBanner(pause, view),
    ...clusterBanners(status),
    ...(siteProblems?.problems.flatMap(siteBanner) ?? legacyBanners(status, view)),
  ];
  if (ready || banners.some(({ tone }) => tone === 'bad')) return banners;
  return [problem('notReady', capitalise(printable(notReadyBecause))), ...banners];
}

function siteBanner(found: SiteProblem): Banner[] {
  const { kind, severity, advice } = found;
  if (detailedKinds.test(kind)) return [];
  const hasExpired = kind === 'CREDENTIAL_EXPIRY' && severity === 'CRITICAL';
  const title = hasExpired ? 'A credential has expired.' : (titles[kind] ?? 'The site has a problem.');
  const tone = severity === 'WARNING' ? 'warning' : 'bad';
  return [{ title, text: sentence(problemText(found)), tone, advice: printable(advice), link }];
}

/** A provisioner older than 0.4.0 lists no problems, so this uses the lines that `slipway status` highlights. */
function legacyBanners(status: GetStatusResponse, view: View): Banner[] {
  const { breaker, profiles, credentials, discoveries, log } = status;
  const highlighted = (title: string | undefined, lines: readonly StyledText[]) =>
    lines
      .map((line) => toned(line))
      .filter(({ tone }) => tone !== 'neutral')
      .map(({ text, tone }) => ({
        title: title ?? '',
        text: sentence(text),
        tone,
        advice: problems.notReady[1],
        link,
      }));
  return [
    ...highlighted(titles.HELPER_FAILING, [breakerLine(breaker, view)]),
    ...highlighted(titles.PROFILES_INVALID, profilesLines(profiles, view)),
    ...credentials.flatMap((each) => {
      const ifUsable = each.message === '' ? titles.CREDENTIAL_EXPIRY : titles.FILE_INVALID;
      return highlighted(each.usable ? ifUsable : titles.SIGNER_UNAVAILABLE, [credentialLine(each, view)]);
    }),
    ...discoveries.flatMap((each) => highlighted(titles.DISCOVERY_UNREACHABLE, discoveryLines(each, view))),
    ...highlighted('Events are not being stored.', log?.failing ? logLines(log).slice(1, 2) : []),
  ];
}

function problem(kind: keyof typeof problems, text: string, tone: Tone = 'bad'): Banner {
  const [title, advice] = problems[kind];
  return { title, text: sentence(text), tone, advice, link };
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
