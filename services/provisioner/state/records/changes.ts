// Computes the changes to a record that no provisioning event describes: sightings, checks of static targets and
// restarts of the provisioner. All functions are pure.

import { maxUnstoppedServices, type WithServiceProblems } from '../../../../shared/model/installation.ts';
import type { NodeGoneEvent, ProvisionedEvent, SightedNode } from '../../model/node-event.ts';
import type { NodeRecord } from '../../model/node-record.ts';
import { serviceProblemsOf } from '../../model/service-problems.ts';
import { maxMessageLength } from './apply-to-run.ts';
import { type Change, configuredElsewhere, gone, idleState, withChange } from './record-change.ts';
import { storableText } from './storable-text.ts';

type ServiceProblems = WithServiceProblems['serviceProblems'];

/** Discovery enforces the same limits. They are applied again because it is a separate service. */
const limits = { labels: 16, name: 63, value: 255, version: 255 } as const;

/** Room for two of a node's lists: the confirmed one and a later one. */
const maxServiceProblems = 2 * maxUnstoppedServices;

/** Stores the address, certificate, version and labels of a sighting that the scheduler has accepted. */
export function sighted(record: NodeRecord, node: SightedNode): Change {
  const { address, latestAddress, bootId, certificateSha256, source, discovery, reported } = node;
  const { version, labels } = reported ?? record;
  const isSameBoot = record.bootId === bootId && record.certificateSha256 === certificateSha256;
  const isSameRoute =
    record.address === address && record.latestAddress === latestAddress && record.source === source;
  const isSameReport =
    (version === '' || version === record.version) && haveSameEntries(labels, record.labels);
  // Most sightings change nothing, and must not cause a write.
  if (isSameBoot && isSameRoute && isSameReport) return undefined;
  const entries = Object.entries(labels)
    .slice(0, limits.labels)
    .map(([name, value]) => [storableText(name, limits.name), storableText(value, limits.value)]);
  return {
    address,
    latestAddress,
    bootId,
    certificateSha256,
    source,
    discovery,
    version: storableText(version, limits.version) || record.version,
    labels: Object.fromEntries(entries),
  };
}

/**
 * Like {@link sighted}, but ignores the boot that a confirmation has shown to be over. Discovery sights a static target until
 * its next probe, and the old certificate would make every later call to the node fail.
 */
export function sightedUnlessRestarted(record: NodeRecord, node: SightedNode): Change {
  const hasRestarted = record.expectConfigured && record.confirmed?.bootId === node.bootId;
  return hasRestarted ? undefined : sighted(record, node);
}

/** Lists a new node as waiting if a pause or a full queue keeps the scheduler from admitting it. */
export function notAdmitted(record: NodeRecord, node: SightedNode): Change {
  if (hasHistory(record)) return undefined;
  if (record.state === 'WAITING') return sighted(record, node);
  if (record.state === 'SHUT_DOWN' && record.bootId === node.bootId) return undefined;
  return { ...sighted(record, node), state: 'WAITING', reason: '', message: '' };
}

/** Ends the wait of a new node that leaves before it is admitted. No host exists whose release would do so. */
export function leftUnadmitted(record: NodeRecord, { type, node }: NodeGoneEvent | ProvisionedEvent): Change {
  if (hasHistory(record) || record.state !== 'WAITING' || record.bootId === '') return undefined;
  if (type === 'PROVISIONED') return configuredElsewhere;
  return record.bootId === node.bootId ? gone : undefined;
}

/** A record with a history changes only when its node is queued, which is when a return is detected. */
function hasHistory({ run, confirmed, returnRequested }: NodeRecord): boolean {
  return run !== undefined || confirmed !== undefined || returnRequested === true;
}

function haveSameEntries(a: NodeRecord['labels'], b: NodeRecord['labels']): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name]);
}

/** Follows a confirmed node through later boots. A report that names another run proves nothing and is ignored. */
export function reportedConfigured(record: NodeRecord, { node, runId }: ProvisionedEvent): Change {
  if (!record.expectConfigured || record.state === 'SHUT_DOWN' || record.confirmed?.runId !== runId)
    return undefined;
  const change = sighted(record, node);
  return record.configuredBoot === node.bootId ? change : { ...change, configuredBoot: node.bootId };
}

/** Adds problems that came without a confirmation. They can raise findings, but never end or replace one. */
export function problemsReported(record: NodeRecord, reported: ServiceProblems): Change {
  if (reported === undefined || record.confirmed === undefined) return undefined;
  const open = serviceProblemsOf(record);
  const added = reported.filter(
    ({ name, problem = 'NOT_STOPPED' }) =>
      !open.some((known) => known.name === name && known.problem === problem),
  );
  const serviceProblems = [...open, ...added].slice(0, maxServiceProblems);
  return { confirmed: { ...record.confirmed, serviceProblems } };
}

/** Marks a static target's record as possibly out of date, until {@link targetChecked}. */
export function markedUnchecked({ confirmed }: NodeRecord): Change {
  if (confirmed === undefined || confirmed.isUnchecked) return undefined;
  return { confirmed: { ...confirmed, isUnchecked: true } };
}

/** Stores why the call to an unchecked target failed. The same failure again causes no write. */
export function targetCheckFailed({ confirmed }: NodeRecord, why: string): Change {
  const checkFailure = storableText(why, maxMessageLength);
  if (!confirmed?.isUnchecked || confirmed.checkFailure === checkFailure) return undefined;
  return { confirmed: { ...confirmed, checkFailure } };
}

/** Stores a static target's answer, unless a newer confirmation has overtaken it. */
export function targetChecked(record: NodeRecord, serviceProblems: ServiceProblems, logId: string): Change {
  const confirmed = problemsReported(record, serviceProblems)?.confirmed ?? record.confirmed;
  if (!confirmed?.isUnchecked) return undefined;
  return {
    confirmed: { ...confirmed, isUnchecked: undefined, checkFailure: undefined, checkedUnder: logId },
  };
}

/** Stores the details of a host that the scheduler is about to release. */
export function released(
  record: NodeRecord,
  host: { readonly version: string; readonly admittedAt: number; readonly lastSightedAt: number },
): Change {
  return {
    version: record.version || storableText(host.version, limits.version),
    admittedAt: Math.round(host.admittedAt),
    lastSightedAt: Math.round(host.lastSightedAt),
  };
}

/** Returns a record that another process wrote, as this process takes it over. Its run cannot be in progress. */
export function takenOver(record: NodeRecord, at: number): NodeRecord {
  if (record.state !== 'RUNNING' && record.state !== 'WAITING') return record;
  const state = idleState(record);
  return state === record.state ? record : withChange(record, { state }, at);
}
