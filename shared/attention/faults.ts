// Finds the faults that the state of the provisioner's components shows, whether or not it lists them as problems.

import { type Member, MemberState } from '../gen/slipway/provisioner/v1/cluster.ts';
import type { CredentialStatus, GetStatusResponse } from '../gen/slipway/provisioner/v1/provisioner.ts';
import { type ListWebhooksResponse, WebhookState } from '../gen/slipway/provisioner/v1/webhooks.ts';

const credentialKinds = ['CREDENTIAL_EXPIRY', 'SIGNER_UNAVAILABLE', 'FILE_INVALID'] as const;

export type FaultKind =
  | (typeof credentialKinds)[number]
  | 'PAUSED'
  | 'MEMBER_DOWN'
  | 'ENROLMENT_CLOSED'
  | 'PROFILES_INVALID'
  | 'NO_REVISION'
  | 'HELPER_FAILING'
  | 'DISCOVERY_UNREACHABLE'
  | 'EVENTS_LOST'
  | 'QUEUE_FULL'
  | 'WEBHOOK_FAILING'
  | 'NOT_READY';

export interface Fault {
  readonly kind: FaultKind;
  /** The subject that the provisioner uses if it lists the fault as a problem. */
  readonly subject: string;
  readonly isSevere: boolean;
  /** The other kinds of problem that explain the fault. */
  readonly explainedBy?: readonly string[];
}

/** A credential that expires within this time is a fault. */
export const expiryWarningMs = 7 * 86_400_000;

/** @param now Unix milliseconds */
export function faultsOf(
  status: GetStatusResponse,
  webhooks: ListWebhooksResponse | undefined,
  now: number,
): Fault[] {
  const { nodeKeys, breaker, discoveries, log, queue, credentials } = status;
  const faults = memberFaults(status);
  if (nodeKeys?.enrolmentClosed)
    faults.push({ kind: 'ENROLMENT_CLOSED', subject: 'enrolment', isSevere: !nodeKeys.storeIsNew });
  faults.push(...profileFaults(status));
  if (breaker?.open) faults.push(severe('HELPER_FAILING', 'helper'));
  if (discoveries.some(({ connected }) => !connected))
    faults.push(severe('DISCOVERY_UNREACHABLE', 'discovery'));
  if (log !== undefined && (log.failing || log.lost > 0n))
    faults.push({ ...severe('EVENTS_LOST', 'event log'), explainedBy: ['STORE_UNWRITABLE'] });
  if (queue !== undefined && queue.entries >= queue.limit) faults.push(severe('QUEUE_FULL', 'queue'));
  for (const { name, state } of webhooks?.webhooks ?? [])
    if (state !== WebhookState.OK) faults.push(severe('WEBHOOK_FAILING', name));
  return [...faults, ...credentials.flatMap((each) => credentialFaults(each, now))];
}

function severe(kind: FaultKind, subject: string): Fault {
  return { kind, subject, isSevere: true };
}

/** A member's fault is only a warning while every node has an owner. */
function memberFaults({ cluster, siteProblems }: GetStatusResponse): Fault[] {
  if (cluster === undefined) return [];
  const isSevere = cluster.unownedPartitions > 0;
  const names = cluster.members
    // The site's problems include those of each member that has answered.
    .filter((member) => !(siteProblems && member.status) && !isHealthy(member))
    .map(({ name }) => name);
  if (isSevere && names.length === 0) return [severe('MEMBER_DOWN', 'cluster')];
  return names.map((subject) => ({ kind: 'MEMBER_DOWN', subject, isSevere }));
}

function isHealthy({ state, status, error, differingSettings }: Member): boolean {
  if (state === MemberState.DOWN || error !== '' || differingSettings.length > 0) return false;
  return status === undefined || (status.ready && !status.breakerOpen);
}

function profileFaults({ profiles }: GetStatusResponse): Fault[] {
  if (profiles?.problem) return [severe('PROFILES_INVALID', 'profiles')];
  return profiles?.publication?.whyNone ? [severe('NO_REVISION', 'profiles')] : [];
}

function credentialFaults({ name, usable, message, expiresAt }: CredentialStatus, now: number): Fault[] {
  const common = { subject: name, explainedBy: credentialKinds };
  if (!usable) return [{ ...common, kind: 'SIGNER_UNAVAILABLE', isSevere: true }];
  if (message !== '') return [{ ...common, kind: 'FILE_INVALID', isSevere: true }];
  const leftMs = (expiresAt?.getTime() ?? Infinity) - now;
  return leftMs < expiryWarningMs ? [{ ...common, kind: 'CREDENTIAL_EXPIRY', isSevere: leftMs < 0 }] : [];
}
