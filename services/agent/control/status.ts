// Builds and formats the result of `slipway agent status`.

import type { NodeKey } from '../../../shared/agent/state/node-key.js';
import type { ActivationFailure, NodeState } from '../../../shared/agent/state/node-state.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { productVersion } from '../../../shared/telemetry/version.js';

/** The most recent attempt to report to discovery. */
export interface LastReport {
  readonly discovery: string;
  readonly type: string;
  /** RFC 3339. */
  readonly time: string;
  /** Absent if discovery accepted the report. */
  readonly error?: string;
}

/** The part of the status that only a running agent knows. */
export interface ProcessStatus {
  readonly identity: string;
  /** Empty if the node calls home. */
  readonly listen: string;
  /** Whether discovery holds the node's stream. Undefined unless the node calls home. */
  readonly streamOpen?: boolean | undefined;
  readonly lastReport: LastReport | undefined;
  /** Why the node cannot start, if it cannot. */
  readonly error: string | undefined;
}

/** The output of `--json`. Fields that do not apply are omitted. */
export interface AgentStatus {
  readonly running: boolean;
  readonly identity: string | undefined;
  /** The fingerprint. Undefined until the agent has started once. */
  readonly nodeKey?: string | undefined;
  /** True if a provisioner has said that the name is bound to the node key. */
  readonly enrolled?: boolean | undefined;
  /** `activating`: a configuration is committed but has not passed its check yet. */
  readonly mode: 'provisioning' | 'activating' | 'configured';
  readonly version: string;
  readonly runId: string | undefined;
  readonly configurationDigest: string | undefined;
  readonly files: readonly string[];
  readonly activationFailure: ActivationFailure | undefined;
  readonly listen?: string;
  readonly streamOpen?: boolean | undefined;
  readonly lastReport?: LastReport | undefined;
  readonly error?: string | undefined;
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
    ...process,
  };
}

/** Returns the status as text for a terminal. */
export function formatStatus(status: AgentStatus): string {
  const { lastReport: report, activationFailure: failure } = status;
  const result = report?.error === undefined ? 'accepted' : `failed: ${report.error}`;
  const rows = [
    ['Identity', status.identity],
    ['Node key', status.nodeKey && `${status.nodeKey}${status.enrolled ? ' (enrolled)' : ''}`],
    ['Mode', status.mode],
    ['Agent', status.running ? `running, ${describeRoute(status)}` : 'not running'],
    ['Error', status.error],
    ['Version', status.version],
    ['Run', status.runId],
    ['Files', status.runId && String(status.files.length)],
    ['Last report', report && `${report.type} to ${report.discovery} at ${report.time}, ${result}`],
  ];
  const lines = rows.flatMap(([name, value]) =>
    value === undefined ? [] : [`${`${name}:`.padEnd(13)}${value}`],
  );
  if (failure !== undefined) {
    lines.push('', `Activation of run ${failure.runId} failed:`);
    lines.push(...failure.message.split(/\r?\n/).map((line) => `  ${line.replaceAll('\t', '  ')}`));
  }
  return lines.map((line) => `${printable(line)}\n`).join('');
}

function describeRoute({ listen, streamOpen }: AgentStatus): string {
  if (streamOpen === undefined) return `listening on ${listen}`;
  return `calling home (stream ${streamOpen ? 'open' : 'closed'})`;
}
