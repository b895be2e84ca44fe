// Implements slipway.discovery.v1.NodeRegistryService, which receives reports from nodes.

import { status } from '@grpc/grpc-js';
import type {
  NodeRegistryServiceServer,
  ReportRequest,
  ReportResponse,
} from '../../../shared/gen/slipway/discovery/v1/registry.ts';
import { invalidRequest, RpcError } from '../../../shared/grpc/errors.ts';
import { type CallContext, unary } from '../../../shared/grpc/server/handler.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import type { Logger } from '../../../shared/telemetry/logger.ts';
import type { StreamProof } from '../../../shared/trust/report-envelope.ts';
import type { RefusalReason, Refused, Reply, Report } from '../model/announcement.ts';
import type { Intake } from '../reports/intake.ts';
import type { ReportTrust } from '../reports/trust.ts';
import { claimedIdentity, type HolderOf, oversizedParts, parseReport, type Violation } from './report.ts';

export interface RegistryServiceOptions {
  readonly intake: Intake;
  readonly trust: ReportTrust;
  readonly holderOf: HolderOf;
  readonly log: Logger;
  /** Called for each accepted report. */
  readonly accepted: (report: Report, peerIp: string) => void;
  /** Called for each refused report, with the sender's IP address, the error message, the claimed identity and the node key. */
  readonly refused: (
    reason: RefusalReason,
    peerIp: string,
    message: string,
    identity: string,
    nodeKey?: string,
  ) => void;
}

/** Creates the Report handler. */
export function registryService(options: RegistryServiceOptions): NodeRegistryServiceServer {
  return {
    report: unary(options.log, async (request: ReportRequest, context): Promise<ReportResponse> => {
      const { report, reply } = await acceptReport(options, request, context);
      const sourceIp =
        report.probe && !options.intake.usesAdvertisedHost(report) ? context.peerHost : undefined;
      return { leaseTtl: toDuration(reply.leaseMs), nextReportIn: toDuration(reply.nextReportMs), sourceIp };
    }),
  };
}

/** The additional checks for a report that arrives on a call-home stream. */
export interface StreamChecks {
  readonly proof?: StreamProof;
  readonly isResent?: boolean;
  /** Receives the verified report before it is submitted, and may throw an RpcError to refuse it. */
  readonly screen: (report: Report) => void;
}

/**
 * Verifies a report and submits it to the registry.
 *
 * @throws RpcError if the report is refused
 */
export async function acceptReport(
  options: RegistryServiceOptions,
  request: ReportRequest,
  { metadata, peerHost }: CallContext,
  stream?: StreamChecks,
): Promise<{ readonly report: Report; readonly reply: Reply }> {
  const { intake, trust } = options;
  const rateLimited = intake.checkSourceRate(peerHost);
  if (rateLimited !== undefined) throw refuse(options, peerHost, rateLimited);
  const oversized = oversizedParts(request);
  if (oversized.length > 0) throw refuseInvalid(options, peerHost, oversized);
  const authorization = metadata.get('authorization').map(String);
  const signed = trust.checkSignature({ ...request, proof: stream?.proof });
  if (signed.kind === 'REFUSED') throw refuse(options, peerHost, signed, claimedIdentity(request.report));
  const parsed = parseReport(
    request.report,
    signed.sender?.certificateSha256 ?? '',
    stream ? 'call-home' : 'direct',
    options.holderOf,
  );
  const claimant = parsed.ok ? parsed.report : undefined;
  const trusted = await trust.authorise(signed, authorization, claimant);
  if (trusted.kind === 'REFUSED') {
    // The node's own backoff would delay its return by up to a minute after an approval.
    const retry = trusted.reason === 'KEY_MISMATCH' && { retryAfterMs: intake.reportIntervalMs };
    const identity = claimant?.identity ?? claimedIdentity(request.report);
    throw refuse(options, peerHost, { ...trusted, ...retry }, identity, claimant?.nodeKey);
  }
  if (!parsed.ok) throw refuseInvalid(options, peerHost, parsed.violations, claimedIdentity(request.report));
  stream?.screen(parsed.report);
  const outcome = await intake.submit(
    { ...parsed.report, token: trusted.token, isResent: stream?.isResent },
    peerHost,
  );
  if (outcome.kind === 'REFUSED')
    throw refuse(options, peerHost, outcome, parsed.report.identity, parsed.report.nodeKey);
  options.accepted(parsed.report, peerHost);
  return { report: parsed.report, reply: outcome.reply };
}

function refuseInvalid(
  options: RegistryServiceOptions,
  peerIp: string,
  violations: readonly Violation[],
  identity = '',
): RpcError {
  const { field, description } = violations[0] ?? { field: 'report', description: 'is invalid' };
  const message = `${field}: ${description}`;
  options.refused('ARGUMENT_INVALID', peerIp, message, identity);
  return invalidRequest(violations, message);
}

function refuse(
  options: RegistryServiceOptions,
  peerIp: string,
  { reason, message, retryAfterMs }: Refused,
  identity = '',
  nodeKey?: string,
): RpcError {
  options.refused(reason, peerIp, message, identity, nodeKey);
  return new RpcError(refusalCodes[reason], message, { reason, retryAfterMs });
}

const refusalCodes: Readonly<Record<RefusalReason, status>> = {
  ARGUMENT_INVALID: status.INVALID_ARGUMENT,
  SIGNATURE_INVALID: status.UNAUTHENTICATED,
  TOKEN_INVALID: status.UNAUTHENTICATED,
  TOKEN_REVOKED: status.UNAUTHENTICATED,
  IDENTITY_NOT_ALLOWED: status.PERMISSION_DENIED,
  KEY_MISMATCH: status.PERMISSION_DENIED,
  KEY_UNKNOWN: status.UNAUTHENTICATED,
  NODE_RETIRED: status.PERMISSION_DENIED,
  RATE_LIMITED: status.RESOURCE_EXHAUSTED,
  SOURCE_RATE_LIMITED: status.RESOURCE_EXHAUSTED,
  NODES_LIMIT: status.RESOURCE_EXHAUSTED,
  SOURCE_NODES_LIMIT: status.RESOURCE_EXHAUSTED,
  ADDRESS_REFUSED: status.FAILED_PRECONDITION,
  SEQUENCE_STALE: status.FAILED_PRECONDITION,
  SEQUENCE_REUSED: status.FAILED_PRECONDITION,
  CERTIFICATE_MISMATCH: status.PERMISSION_DENIED,
};
