// Implements `slipway agent wait`, which reports the result of this node's provisioning.

import { setTimeout as delay } from 'node:timers/promises';
import { formatDuration } from '../../../shared/config/durations.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import type { AgentConfig } from '../config.ts';
import { explainCopy } from '../copied-disk-error.ts';
import { readCredentials } from '../credentials.ts';
import type { CopiedDisk } from '../platform/copied-disk.ts';
import { send } from './socket.ts';
import { readRefusedCopy } from './starting-node.ts';
import { readNodeKey } from './state-dir.ts';
import type { AgentStatus } from './status.ts';

export interface WaitOptions {
  /** The time that an activation takes is not counted, because its hooks have their own limit. */
  readonly timeoutMs: number;
  readonly requiresApproval: boolean;
  /** Returns undefined if the agent is not running. */
  readonly readStatus: () => Promise<AgentStatus | undefined>;
  /** Returns undefined unless the agent refuses to start on this disk. */
  readonly readRefusedCopy: () => Promise<CopiedDisk | undefined>;
  readonly sleep: (ms: number) => Promise<void>;
  readonly notify: (line: string) => void;
}

const pollMs = 500;
/** A healthy site needs less, so a longer wait is explained. */
const noticeAfterMs = 10_000;
/** The node cannot see an approval until the site enrols it. */
const approvalGraceMs = 5_000;

/** Discovery's permanent refusals. */
const finalRefusals = [
  'TOKEN_INVALID',
  'TOKEN_REVOKED',
  'IDENTITY_NOT_ALLOWED',
  'KEY_MISMATCH',
  'NODE_RETIRED',
];

/** Returns the text to print. @throws StartError if the node fails, or the time is up; ConfigError */
export async function waitCommand(
  config: AgentConfig,
  timeoutMs: number,
  notify: (line: string) => void,
): Promise<string> {
  const key = await readNodeKey(config.state_dir);
  const { claims } = await readCredentials(config, Date.now(), () => {}, key?.enrolment);
  return await waitForResult({
    timeoutMs,
    requiresApproval: claims?.requiresApproval === true,
    readStatus: () => runningStatus(config.state_dir),
    readRefusedCopy: () => readRefusedCopy(config),
    sleep: delay,
    notify,
  });
}

async function runningStatus(stateDir: string): Promise<AgentStatus | undefined> {
  try {
    return (await send(stateDir, 'status'))?.result;
  } catch {
    // An agent that is restarting closes the connection.
    return undefined;
  }
}

/** Polls until the node is configured or needs approval. @throws StartError if it fails, or the time is up */
export async function waitForResult(options: WaitOptions): Promise<string> {
  const { timeoutMs, notify } = options;
  let first: AgentStatus | undefined;
  let waitedMs = 0;
  let hasNotified = false;
  for (;;) {
    const status = await options.readStatus();
    first ??= status;
    const needsApproval = options.requiresApproval && waitedMs >= Math.min(approvalGraceMs, timeoutMs);
    const result = status && resultOf(status, first?.activationFailure?.runId, needsApproval);
    if (result !== undefined) return result;
    if (status?.mode !== 'activating' || status.error !== undefined) {
      // An agent that is starting may have accept_machine in its environment, so it gets some time first.
      const isOverdue = waitedMs >= Math.min(noticeAfterMs, timeoutMs);
      const copy = status === undefined && isOverdue ? await options.readRefusedCopy() : undefined;
      if (copy !== undefined) throw new StartError(explainCopy(copy));
      if (waitedMs >= timeoutMs)
        throw new StartError(`no result after ${formatDuration(timeoutMs)}: ${explainWait(status)}`);
      if (waitedMs >= noticeAfterMs && !hasNotified) {
        hasNotified = true;
        for (const line of `Still waiting: ${explainWait(status)}`.split('\n')) notify(line);
      }
      waitedMs += pollMs;
    }
    await options.sleep(pollMs);
  }
}

/**
 * Returns undefined until there is a result.
 *
 * @param earlierFailure the run that had failed before the wait, which the site may be about to repeat
 * @throws StartError if the node has failed
 */
function resultOf(
  status: AgentStatus,
  earlierFailure: string | undefined,
  needsApproval: boolean,
): string | undefined {
  const { identity, mode, lastReport: report, activationFailure: failure } = status;
  const problems = status.serviceProblems?.map(({ message }) => message).join('; ');
  if (mode === 'configured' && problems)
    throw new StartError(`${identity} is configured, but a service needs attention: ${problems}`);
  const isAccepted = report !== undefined && report.error === undefined;
  if (mode === 'configured' && isAccepted && report.type === 'PROVISIONED')
    return `${identity} is configured, with ${count(status.files.length, 'file')}.\n${describeEarlierProblems(status)}`;
  if (finalRefusals.includes(report?.reason ?? '')) throw new StartError(explainWait(status));
  if (mode !== 'provisioning') return undefined;
  if (failure !== undefined && failure.runId !== earlierFailure) throw new StartError(explainWait(status));
  if (needsApproval && isAccepted && !status.enrolled)
    return `${identity} waits for approval. As an operator, run:\n  ${approvalCommand(status)}\n`;
  return undefined;
}

/** These do not fail the wait, because only the site knows whether an operator has cleared them after a repair. */
function describeEarlierProblems({ identity, earlierServiceProblems: problems }: AgentStatus): string {
  if (problems === undefined) return '';
  return `warning: an earlier run has left a service with a problem: ${printable(problems.map(({ message }) => message).join('; '))}
To see whether it still needs attention, run as an operator:
  slipway why ${identity}
`;
}

function explainWait(status: AgentStatus | undefined): string {
  if (status === undefined)
    return 'the agent is not running. Start it, or see its log, as with "journalctl -u slipway-agent".';
  const { identity, lastReport: report, activationFailure: failure } = status;
  if (status.error !== undefined) return `the agent of ${identity} cannot start: ${status.error}`;
  if (report === undefined) return `${identity} has had no answer from its site yet.`;
  if (report.reason === 'KEY_MISMATCH')
    return `the name ${identity} belongs to another node key. If this machine replaces that node, run as an operator:\n  ${approvalCommand(status)}`;
  if (report.error !== undefined) return `${identity} cannot report to ${report.discovery}: ${report.error}`;
  if (status.mode === 'configured')
    return `${identity} is configured, but has not confirmed that to its site.`;
  if (failure !== undefined)
    return `${identity} could not activate its configuration, and will try again. Fix the cause, or its profile:\n${failure.message}`;
  return `${identity} has reported to its site, which has sent no configuration. As an operator, run:
  slipway why ${identity}
If that says that the node needs approval:
  ${approvalCommand(status)}`;
}

function approvalCommand({ identity, nodeKey }: AgentStatus): string {
  return `slipway identity approve ${identity} ${nodeKey}`;
}
