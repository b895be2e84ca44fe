// Builds and formats the result of `slipway agent status`.

import { renewalDelayMs } from '../../../shared/agent/state/credential-times.ts';
import type { NodeKey } from '../../../shared/agent/state/node-key.ts';
import type { NodeState, PendingUpdate } from '../../../shared/agent/state/node-state.ts';
import { acceptedUpdate } from '../../../shared/agent/state/update.ts';
import { formatDuration } from '../../../shared/config/durations.ts';
import { messageOf } from '../../../shared/errors.ts';
import { describeCallFailure } from '../../../shared/grpc/client/describe-failure.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import type { ActivationFailure } from '../../../shared/model/activation-failure.ts';
import type { UnstoppedService, WithServiceProblems } from '../../../shared/model/installation.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { productVersion } from '../../../shared/telemetry/version.ts';
import { adviceForCopy, describeCopy } from '../copied-disk-error.ts';
import type { CopiedDisk } from '../platform/copied-disk.ts';

/** The most recent attempt to report to discovery. */
export interface LastReport {
  readonly discovery: string;
  readonly type: string;
  /** RFC 3339. */
  readonly time: string;
  /** Absent if discovery accepted the report. */
  readonly error?: string;
  /** The code of discovery's refusal, such as TOKEN_REVOKED. */
  readonly reason?: string;
}

/** Returns the fields that a failed attempt adds to a {@link LastReport}. */
export function reportFailure(error: unknown): Pick<LastReport, 'error' | 'reason'> {
  const reason = error instanceof RpcError ? error.reason : '';
  return { error: describeCallFailure(messageOf(error)), ...(reason !== '' && { reason }) };
}

/** The part of the status that only a running agent knows. */
export interface ProcessStatus extends WithServiceProblems {
  readonly identity: string;
  /** Empty if the node calls home. */
  readonly listen: string;
  /** Whether discovery holds the node's stream. Undefined unless the node calls home. */
  readonly streamOpen?: boolean | undefined;
  readonly lastReport: LastReport | undefined;
  /** The hex SHA-256 of each trusted site CA's public key, and the number of the last accepted CA statement. */
  readonly trustedCas?: readonly string[];
  readonly caStatement?: number;
  /** Both are set only on a managed node. Its site may have changed discovery's addresses. */
  readonly managed?: boolean;
  readonly discovery?: readonly string[];
  /** Why the node cannot start, if it cannot. */
  readonly error: string | undefined;
}

type PendingUpdateStatus = Pick<PendingUpdate, 'kind' | 'runId' | 'reconnectTimeoutMs'>;

/** The output of `--json`. Fields that do not apply are omitted. */
export interface AgentStatus
  extends Pick<ProcessStatus, 'trustedCas' | 'caStatement' | 'managed' | 'discovery'> {
  readonly running: boolean;
  readonly identity: string | undefined;
  /** The fingerprint. Undefined until the agent has started once. */
  readonly nodeKey?: string | undefined;
  /** True if a provisioner has said that the name is bound to the node key. */
  readonly enrolled?: boolean | undefined;
  /** The hash of each endorsement key, by algorithm. Absent, like `tpmError`, if the machine has no TPM. */
  readonly tpm?: Readonly<Record<string, string>>;
  readonly tpmError?: string;
  /** `activating`: a configuration is committed but has not passed its check yet. */
  readonly mode: 'provisioning' | 'activating' | 'configured';
  readonly version: string;
  readonly runId: string | undefined;
  readonly configurationDigest: string | undefined;
  readonly files: readonly string[];
  /** In the mode `configured`, this is the last update or renewal, which was rolled back. */
  readonly activationFailure: ActivationFailure | undefined;
  /** The last update or renewal that was activated. */
  readonly updateRunId?: string | undefined;
  /** The update or renewal that is being activated. The mode stays `configured` meanwhile. */
  readonly pendingUpdate?: PendingUpdateStatus | undefined;
  /** The problems that the last activated run, or a later one, has left. Only a running agent reports them. */
  readonly serviceProblems?: readonly UnstoppedService[] | undefined;
  /** The problems of earlier runs that no hook has solved. The node does not learn whether an operator has cleared them. */
  readonly earlierServiceProblems?: readonly UnstoppedService[] | undefined;
  /** When the first credential expires. RFC 3339, like `renewalDueAt`. */
  readonly credentialsExpireAt?: string;
  /** Present only if it is true. */
  readonly credentialsExpired?: true | undefined;
  /** Absent unless the node is enrolled. */
  readonly renewalDueAt?: string | undefined;
  readonly listen?: string;
  readonly streamOpen?: boolean | undefined;
  readonly lastReport?: LastReport | undefined;
  readonly error?: string | undefined;
  /** Set if the state is another machine's. The other fields then omit that state. */
  readonly copiedDisk?: CopiedDisk;
}

const modes = { COMMITTED: 'activating', INSTALLED: 'configured', WITHDRAWN: 'provisioning' } as const;

/** @param process undefined if the agent is not running */
export function statusOf(
  state: NodeState | undefined,
  process: ProcessStatus | undefined,
  key?: NodeKey,
): AgentStatus {
  const mode = modes[state?.configuration?.status ?? 'WITHDRAWN'];
  const configuration = mode === 'provisioning' ? undefined : state?.configuration;
  const lastRunId = configuration?.updateRunId ?? configuration?.runId ?? '';
  const problems = process?.serviceProblems?.filter(({ runId }) => runId >= lastRunId);
  const earlierProblems = process?.serviceProblems?.filter(({ runId }) => runId < lastRunId);
  return {
    running: process !== undefined,
    identity: state?.identity ?? key?.identity,
    nodeKey: key?.fingerprint,
    enrolled: key && key.enrolment?.isBound === true,
    mode,
    version: state?.release ?? productVersion(),
    runId: configuration?.runId,
    configurationDigest: configuration?.digest,
    files: configuration?.files.map(({ path }) => path) ?? [],
    activationFailure: state?.activationFailure,
    updateRunId: configuration?.updateRunId,
    pendingUpdate: state && pendingUpdateOf(state),
    ...(state && configuration && credentialStatus(state, key?.enrolment?.isBound === true)),
    ...process,
    serviceProblems: problems?.length ? problems : undefined,
    earlierServiceProblems: earlierProblems?.length ? earlierProblems : undefined,
  };
}

/**
 * Returns the status of a machine that has another machine's state, and so is no node yet.
 *
 * @param identity the name that the settings or the machine give it
 */
export function statusOfCopy(copiedDisk: CopiedDisk, identity: string): AgentStatus {
  return { ...statusOf(undefined, undefined), identity, error: describeCopy(copiedDisk), copiedDisk };
}

function pendingUpdateOf(state: NodeState): PendingUpdateStatus | undefined {
  const update = acceptedUpdate(state);
  if (update === undefined) return undefined;
  const { kind, runId, reconnectTimeoutMs } = update;
  return { kind, runId, reconnectTimeoutMs };
}

function credentialStatus(state: NodeState, isEnrolled: boolean): Partial<AgentStatus> {
  const times = state.configuration?.credentials;
  if (!times) return {};
  const now = Date.now();
  const delayMs = renewalDelayMs(state, now);
  const dueAt = delayMs > 0 ? Math.max(times.renewAt, now + delayMs) : times.renewAt;
  return {
    credentialsExpireAt: new Date(times.expiresAt).toISOString(),
    credentialsExpired: times.expiresAt <= now || undefined,
    renewalDueAt: isEnrolled ? new Date(dueAt).toISOString() : undefined,
  };
}

/** Returns the status as text for a terminal. */
export function formatStatus(status: AgentStatus): string {
  const { activationFailure: failure, copiedDisk } = status;
  const { credentialsExpireAt: expiry, renewalDueAt: renewal } = status;
  const rows = [
    ['Identity', status.identity],
    ['Node key', status.nodeKey && `${status.nodeKey}${status.enrolled ? ' (enrolled)' : ''}`],
    ['Site CAs', status.trustedCas?.map((key) => key.slice(0, 12)).join(', ') || undefined],
    ['Statement', status.caStatement ? String(status.caStatement) : undefined],
    ...Object.entries(status.tpm ?? {}).map(([algorithm, hash]) => ['TPM', `${hash} (${algorithm})`]),
    ['TPM', status.tpmError && `cannot be read: ${status.tpmError}`],
    ['Mode', status.mode],
    ['Activating', status.pendingUpdate && describePending(status.pendingUpdate)],
    ['Agent', status.running ? `running, ${describeRoute(status)}` : 'not running'],
    ['Managed', status.discovery && `yes, with discovery at ${status.discovery.join(', ')}`],
    ['Error', status.error],
    ['Version', status.version],
    ['Run', status.runId],
    ['Last update', status.updateRunId],
    ['Files', status.runId && String(status.files.length)],
    ...(status.serviceProblems ?? []).map(({ message }) => ['Problem', message]),
    ...(status.earlierServiceProblems ?? []).map(({ message }) => [
      'Problem',
      `in an earlier run, ${message}`,
    ]),
    ['Credentials', expiry && `${status.credentialsExpired ? 'expired at' : 'valid until'} ${expiry}`],
    ['Renewal', expiry && (renewal ? `due at ${renewal}` : 'none, because the node is not enrolled')],
    ['Last report', describeLastReport(status)],
  ];
  const lines = rows.flatMap(([name, value]) =>
    value === undefined ? [] : [`${`${name}:`.padEnd(13)}${value}`],
  );
  if (failure !== undefined) {
    lines.push(
      '',
      `Activation of ${status.mode === 'configured' ? 'update' : 'run'} ${failure.runId} failed:`,
    );
    lines.push(...failure.message.split(/\r?\n/).map((line) => `  ${line.replaceAll('\t', '  ')}`));
  }
  if (copiedDisk !== undefined) lines.push('', ...adviceForCopy(copiedDisk, status.identity));
  return lines.map((line) => `${printable(line)}\n`).join('');
}

function describeLastReport({ lastReport: report, copiedDisk }: AgentStatus): string | undefined {
  if (copiedDisk !== undefined) return 'none, so the site does not know this machine';
  if (report === undefined) return undefined;
  const result = report.error === undefined ? 'accepted' : `failed: ${report.error}`;
  return `${report.type} to ${report.discovery} at ${report.time}, ${result}`;
}

function describePending({ kind, runId, reconnectTimeoutMs }: PendingUpdateStatus): string {
  if (reconnectTimeoutMs === undefined) return `${kind} ${runId}`;
  const limit = formatDuration(reconnectTimeoutMs);
  return `${kind} ${runId}, which rolls back unless the node connects to its site within ${limit} after the hooks`;
}

function describeRoute({ listen, streamOpen }: AgentStatus): string {
  if (streamOpen === undefined) return `listening on ${listen}`;
  return `calling home (stream ${streamOpen ? 'open' : 'closed'})`;
}
