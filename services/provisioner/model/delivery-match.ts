// Matches what a node reports with its stored deliveries. Either of the two may have gone back in time.

import type { RunId } from '../../../shared/model/identity.ts';
import type { CredentialId } from '../../../shared/model/installation.ts';
import {
  type Credential,
  credentialId,
  credentialKinds,
  type Installation,
} from '../../../shared/model/installation.ts';
import { withAgentState } from './agent-upgrade.ts';
import { configurationIdOf, credentialIdsOf, type Delivery, hasKnownFiles } from './delivery.ts';
import { describeCredentials, type IssuedCertificate } from './issued-certificate.ts';
import { isRenewable } from './node-condition.ts';
import { inferCredentials, isEstimate, type NodeCredentials } from './node-credentials.ts';
import { installedRun, lastDeliveredRun, type NodeRecord, type RecordedInstallation } from './node-record.ts';

/** What a node says that it has. */
export interface NodeReport {
  /** The last run that it has activated. */
  readonly runId: RunId;
  /** Undefined if the report omits it. */
  readonly installation?: Installation | undefined;
}

export interface DeliveryMatch
  extends Pick<RecordedInstallation, 'configurationId' | 'credentials' | 'source' | 'runsOtherAgent'> {
  /** A delivery of the configuration that the node has. Undefined if none is stored. */
  readonly installed: Delivery | undefined;
  /** The ID of the configuration that the site delivered last. */
  readonly lastDelivered: RunId;
  /** The newest delivery of that configuration, whose names and claims the node may have. Undefined if it is lost. */
  readonly granted: Delivery | undefined;
  readonly isRefused: boolean;
  /** The profile that last configured the node. Empty if the helper did, and undefined if no delivery shows it. */
  readonly profile: string | undefined;
}

/**
 * @param stored oldest first
 * @param lastRun a run of the configuration that the site delivered last, according to the node's record
 */
export function matchDeliveries(
  stored: readonly Delivery[],
  report: NodeReport,
  lastRun: RunId | undefined,
): DeliveryMatch {
  const ofRun = (runId: RunId) => stored.find((each) => each.runId === runId);
  const idOf = (runId: RunId) => ofRun(runId)?.configurationId ?? runId;
  const newestOf = (id: RunId) => stored.findLast((each) => configurationIdOf(each) === id);
  const exact = ofRun(report.runId);
  const configurationId = idOf(exact?.runId ?? report.installation?.configurationId ?? report.runId);
  const installed = exact ?? newestOf(configurationId);
  const node = credentialsOf(report, installed);
  const recorded = lastRun ? idOf(lastRun) : stored.map(configurationIdOf).sort().at(-1);
  const lastDelivered =
    recorded === undefined || isLater(stored, node, configurationId, recorded) ? configurationId : recorded;
  return {
    configurationId,
    installed,
    lastDelivered,
    granted: newestOf(lastDelivered),
    profile: [...stored, installed, newestOf(lastDelivered)].findLast((each) => each && hasKnownFiles(each))
      ?.profile,
    runsOtherAgent: report.installation && withAgentState(report.installation).runsOtherAgent,
    isRefused: stored.some(({ refused }) => refused),
    ...node,
  };
}

/** Like {@link matchDeliveries}, for the report in a record. Returns undefined if the node was never confirmed. */
export function matchRecord(stored: readonly Delivery[], record: NodeRecord): DeliveryMatch | undefined {
  const runId = installedRun(record);
  return (
    runId &&
    matchDeliveries(stored, { runId, installation: reportedFiles(record, runId) }, lastDeliveredRun(record))
  );
}

/**
 * Returns the certificates that the node has.
 *
 * @param recorded those in its record, if that is of the node's run
 */
export function installedCertificates(
  match: DeliveryMatch,
  recorded: readonly IssuedCertificate[] = [],
): readonly IssuedCertificate[] {
  if (isEstimate(match)) return recorded;
  return describeCredentials(match.credentials, [...(match.installed?.certificates ?? []), ...recorded]);
}

/** Returns the record's installation if the node read it from its files while it had this run. */
export function reportedFiles(
  { installation }: NodeRecord,
  runId: RunId | undefined,
): RecordedInstallation | undefined {
  return installation?.source === 'FILES' && installation.runId === runId ? installation : undefined;
}

/** Returns the node's credentials that are due, although the site has issued a successor that is not. */
export function supersededIds(
  stored: readonly Delivery[],
  credentials: readonly Credential[],
  now: number,
): CredentialId[] {
  const fresh = stored.flatMap(({ issued = [] }) => issued).filter((each) => !isRenewable(each, now));
  return credentials
    .filter((each) => isRenewable(each, now) && fresh.map(credentialId).includes(credentialId(each)))
    .map(credentialId);
}

/** Compares two configurations. Their IDs are ordered by time, but the order in the store also survives a wrong clock. */
function isLater(stored: readonly Delivery[], node: NodeCredentials, id: RunId, than: RunId): boolean {
  const own = stored.find((each) => configurationIdOf(each) === id);
  const others = stored.filter((each) => configurationIdOf(each) === than);
  const [other] = others;
  if (own === undefined || other === undefined || !hasKnownFiles(own)) {
    // Until the node names its configuration, its run may be a renewal of the other one whose delivery was pruned.
    const mayBeRenewal = node.source !== 'FILES' && others.some(({ runId }) => runId > id);
    return id > than && !mayBeRenewal;
  }
  // The renewal of an old configuration is stored after the newer ones.
  return own.runId === id && stored.indexOf(own) > stored.indexOf(other);
}

function credentialsOf(
  { runId, installation }: NodeReport,
  installed: Delivery | undefined,
): NodeCredentials {
  const ids =
    installed && hasKnownFiles(installed) ? credentialIdsOf(installed.credentials) : credentialKinds;
  const kinds = credentialKinds.filter((kind) => ids.includes(kind));
  if (installation !== undefined) {
    // An upgraded agent finds its credentials by their file names, which a profile's own files can have too.
    return {
      source: 'FILES',
      credentials: installation.credentials.filter(({ kind, name }) => name || kinds.includes(kind)),
    };
  }
  return inferCredentials(runId, installed, kinds);
}
