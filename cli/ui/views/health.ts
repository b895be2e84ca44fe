// Formats the health of the fleet for the overview, and that of one node for its row and its page.

import { formatDuration } from '../../../shared/config/durations.ts';
import { HealthCounts as WireCounts } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import type {
  ExpiryCount,
  GetFleetHealthResponse,
  NodeRecord,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { fromDuration } from '../../../shared/grpc/time.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { noProfile } from '../../options/node-filter.ts';
import { healthNames, healthOf } from '../../presentation/describe/findings.ts';
import { capitalise } from '../../presentation/text/sentence.ts';
import { formatTime } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import type { FleetHealth, HealthCounts, HealthName } from '../protocol.ts';
import { labelOf } from './tones.ts';

const dayMs = 86_400_000;

export function fleetHealth(response: GetFleetHealthResponse, view: View): FleetHealth {
  const { nodes, profiles, expiries, nextExpiryAt, findings } = response;
  const hasProfiles = profiles.some(({ profile }) => profile !== '');
  return {
    ...countsOf(nodes),
    profiles: (hasProfiles
      ? profiles.toSorted((a, b) => Number(a.profile === '') - Number(b.profile === ''))
      : []
    ).map(({ profile, nodes }) => ({
      label: printable(profile) || 'No profile',
      filter: profile || noProfile,
      ...countsOf(nodes),
    })),
    expiries: expiries.map(expiryOf),
    nextExpiry: formatTime(nextExpiryAt, view),
    findings: findings.map(({ code }) => [code, labelOf(printable(code))]),
  };
}

/** Returns null if the provisioner has not diagnosed the node. */
export function healthNameOf(record: NodeRecord | undefined): HealthName | null {
  const key = record && healthOf(record);
  return key === undefined ? null : { key, label: capitalise(key) };
}

function countsOf(nodes = WireCounts.create()): HealthCounts {
  return {
    total: nodes.total,
    counts: healthNames.map((key) => ({ key, label: capitalise(key), count: nodes[key] })),
  };
}

function expiryOf({ within, count: nodes }: ExpiryCount): FleetHealth['expiries'][number] {
  const ms = fromDuration(within);
  const label = ms === 0 ? 'Expired' : `Within ${count(ms / dayMs, 'day')}`;
  return { label, within: formatDuration(ms), count: nodes };
}
