// Predicts a run's outcome from a helper reply, using the same decision function as a real run and the agent's own
// checks. It assumes that the node responds.

import { formatDuration } from '../../../../shared/config/durations.ts';
import { count } from '../../../../shared/text.ts';
import type { ServerTokenClaims } from '../../../../shared/trust/server-token.ts';
import { type DecisionContext, decide } from '../../cycle/run/decision.ts';
import { tlsRequestsOf } from '../../model/certificate-request.ts';
import type { HelperReply } from '../../model/helper.ts';
import type { FailureReason, OutcomeKind, RefusalReason, UpgradeFailureReason } from '../../model/outcome.ts';
import { type AgentContext, refusedByAgents } from './refused-by-agents.ts';

export interface PredictedOutcome {
  readonly outcome: OutcomeKind;
  /** Empty unless the outcome is FAILED, UPGRADE_FAILED or REFUSED. */
  readonly reason: FailureReason | UpgradeFailureReason | RefusalReason | '';
  /** Human-readable. */
  readonly message: string;
  /** Undefined if no server token would be issued. */
  readonly serverClaims?: ServerTokenClaims | undefined;
  /** The reason that a requested upgrade would be skipped. */
  readonly upgradeRefused?: string | undefined;
  /** The parts of the reply that the node would refuse. */
  readonly refusedParts?: readonly string[];
}

export function predictOutcome(
  reply: HelperReply,
  context: DecisionContext & AgentContext,
): PredictedOutcome {
  const decision = decide(reply, context);
  switch (decision.kind) {
    case 'DEFER': {
      const { message, retryAfterMs } = decision;
      const when = retryAfterMs ? `after ${formatDuration(retryAfterMs)}` : 'with its next sighting';
      return { outcome: 'DEFERRED', reason: '', message: `${message}; the node would be run again ${when}` };
    }
    case 'SHUT_DOWN': {
      const why = decision.message === '' ? '' : `: ${decision.message}`;
      return { outcome: 'SHUT_DOWN', reason: '', message: `the node would be shut down${why}` };
    }
    case 'UPGRADE': {
      const { target, credentials } = decision;
      const message = `the node would change from release ${context.node.version} to ${target}, and the helper would then run again`;
      return { outcome: 'UPGRADED', reason: '', message, serverClaims: credentials.server?.claims };
    }
    case 'CONFIGURE': {
      const { credentials, upgradeRefused } = decision;
      const refusal = refusedByAgents(reply, credentials.key, context);
      if (refusal !== undefined) {
        const { reason, problems } = refusal;
        const serverClaims = credentials.server?.claims;
        return {
          outcome: 'FAILED',
          reason,
          message: problems[0] ?? '',
          refusedParts: problems,
          serverClaims,
          upgradeRefused,
        };
      }
      return {
        outcome: 'PROVISIONED',
        reason: '',
        message: configured(reply),
        serverClaims: credentials.server?.claims,
        upgradeRefused,
      };
    }
    case 'REFUSED':
    case 'FAILED':
    case 'UPGRADE_FAILED':
      return { outcome: decision.kind, reason: decision.reason, message: decision.message };
  }
}

function configured({ configuration, files, msg, issueCertificate }: HelperReply): string {
  const ssh = issueCertificate?.ssh;
  const parts = [
    ...(configuration.size === 0 ? [] : [count(configuration.size, 'setting')]),
    ...(files.length === 0 ? [] : [count(files.length, 'file')]),
    ...tlsRequestsOf(issueCertificate).map(
      (tls) =>
        `a TLS certificate for ${tls.names?.join(', ') ?? 'its identity'} in ${tls.paths?.certificate ?? tls.directory}`,
    ),
    ...(ssh ? [`an SSH host certificate in ${ssh.directory}`] : []),
  ];
  return `the node would be configured with ${parts.join(' and ')} and restarted${msg === '' ? '' : `: ${msg}`}`;
}
