// Finds the conditions in the provisioner's status that need an operator's attention.

import type {
  GetStatusResponse,
  PauseStatus,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import type { ListWebhooksResponse } from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { unownedNote } from '../../cluster/lines.js';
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
import type { Banner } from '../protocol.js';
import { capitalise, toned } from './tones.js';

/** @param totalsError why the node totals could not be refreshed */
export function bannersOf(status: GetStatusResponse, totalsError: string | undefined, view: View): Banner[] {
  const banners = statusBanners(status, view);
  if (totalsError === undefined) return banners;
  return [
    ...banners,
    { title: 'The node totals are out of date.', text: sentence(capitalise(totalsError)), tone: 'bad' },
  ];
}

export function webhookBanners(webhooks: Extra<ListWebhooksResponse>): Banner[] {
  return webhookStatusLines(webhooks)
    .filter((line) => toned(line).tone === 'bad')
    .flatMap((line) => ifHighlighted('A webhook is failing.', line));
}

function statusBanners(status: GetStatusResponse, view: View): Banner[] {
  const { pause, breaker, credentials, discoveries, log, ready, notReadyBecause } = status;
  const banners = [
    ...pauseBanner(pause, view),
    ...(status.cluster === undefined ? [] : unownedNote(status.cluster)).map(
      (note): Banner => ({ title: 'The cluster is incomplete.', text: sentence(note), tone: 'bad' }),
    ),
    ...ifHighlighted("The helper's circuit breaker is open.", breakerLine(breaker, view)),
    ...profilesLines(status.profiles, view).flatMap((line) =>
      ifHighlighted('The profiles are invalid.', line),
    ),
    ...credentials.flatMap((credential) => {
      const line = credentialLine(credential, view);
      if (credential.usable && credential.message !== '')
        return ifHighlighted('A credential file is invalid.', line);
      const isBad = toned(line).tone === 'bad';
      return ifHighlighted(isBad ? 'A credential is unusable.' : 'A credential expires soon.', line);
    }),
    ...discoveries
      .flatMap((discovery) => discoveryLines(discovery, view))
      .flatMap((line) => ifHighlighted('Discovery is unreachable.', line)),
    ...(log?.failing ? logLines(log) : [])
      .slice(1, 2)
      .flatMap((line) => ifHighlighted('Events are not being stored.', line)),
  ];
  if (ready || banners.some(({ tone }) => tone === 'bad')) return banners;
  return [
    {
      title: 'The provisioner is not ready.',
      text: sentence(capitalise(printable(notReadyBecause))),
      tone: 'bad',
    },
    ...banners,
  ];
}

/** `slipway status` highlights exactly the lines that need attention. */
function ifHighlighted(title: string, line: StyledText): Banner[] {
  const { text, tone } = toned(line);
  return tone === 'neutral' ? [] : [{ title, text: sentence(text), tone }];
}

function pauseBanner(pause: PauseStatus | undefined, view: View): Banner[] {
  if (pause?.byOperator !== true) return [];
  const by = pause.by === '' ? '' : ` by ${printable(pause.by)}`;
  const message = pause.message === '' ? '' : `: ${printable(pause.message)}`;
  const text = sentence(`Paused${by} ${formatSince(pause.since, view)}${message}`);
  return [{ title: 'Provisioning is paused.', text, tone: 'warning' }];
}
