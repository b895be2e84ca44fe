// Reports and announcements. An announcement is a boot's claim to an identity, from a report or a probe response.

import type { HandshakeFailure } from '../../../shared/grpc/server/handshake-watcher.ts';
import type { ActivationFailure } from '../../../shared/model/activation-failure.ts';
import type { CheckIn } from '../../../shared/model/check-in.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import type { reportRefusals } from '../../../shared/refusals/reasons.ts';
import type { KeyFingerprint } from '../../../shared/trust/node-key.ts';
import type { ProvisioningClaims } from '../../../shared/trust/provisioning-token.ts';
import type { Boot } from './boot.ts';
import type { Configured, Labels, NodeSource } from './node.ts';

export type ReportType = 'STARTUP' | 'ALIVE' | 'PROVISIONED' | 'UPGRADED' | 'SHUTDOWN';

export const reportTypes = [
  'STARTUP',
  'ALIVE',
  'PROVISIONED',
  'UPGRADED',
  'SHUTDOWN',
] as const satisfies readonly ReportType[];

/** The response to a report: the lease duration and the delay until the next report. */
export interface Reply {
  readonly leaseMs: number;
  readonly nextReportMs: number;
  /** Set if the node may still be waiting for a longer interval from an earlier reply. */
  readonly expectedInMs?: number;
}

/** The fields that reports and announcements share. */
interface Statement extends Boot, Configured {
  readonly type: ReportType;
  /** A lower-case UUID that stays the same when an event is resent. Empty for a probe response. */
  readonly eventId: string;
  readonly identity: Identity;
  readonly component: string;
  readonly version: string;
  readonly labels: Labels;
  /** At least 1 in a report; 0 for a probe response. */
  readonly sequence: bigint;
  /** Hash of the report's bytes. It distinguishes a retry from a different report with the same sequence. */
  readonly digest: string;
  readonly activationFailure?: ActivationFailure | undefined;
  /** Verified. */
  readonly nodeKey?: KeyFingerprint | undefined;
  /** True if the node considers itself enrolled. */
  readonly enrolled?: boolean | undefined;
  /** Set only for PROVISIONED, by a node that has a node key. */
  readonly checkIn?: CheckIn | undefined;
  /** The token that authorised the report. Undefined for a probe response or a bound key, or if tokens are not verified. */
  readonly token?: ProvisioningClaims | undefined;
}

/** A validated report whose address has not been resolved yet. */
export interface Report extends Statement {
  /** True if the node only tests whether it reaches its site. */
  readonly probe?: boolean | undefined;
  /** True if the report only restores a broken call-home stream. */
  readonly isResent?: boolean | undefined;
  readonly port: number;
  /** The host that the node advertises, or empty. */
  readonly host: string;
}

export interface Announcement extends Statement {
  readonly source: NodeSource;
  /** IP address and port, IPv6 in brackets. */
  readonly address: string;
  /** Set if the node calls home from another address than that of its boot's first report. */
  readonly latestAddress?: string | undefined;
  /** The key for per-source limits. Empty for a probe response. */
  readonly origin: string;
  /** The response to send to the node. For a probe response, it only sets the lease duration. */
  readonly reply: Reply;
}

/** The stable reason codes that are sent to a node when its report is refused. */
export type RefusalReason = Exclude<keyof typeof reportRefusals, HandshakeFailure['reason'] | 'OVERLOADED'>;

export interface Refused {
  readonly kind: 'REFUSED';
  readonly reason: RefusalReason;
  /** Human-readable. */
  readonly message: string;
  /** The delay after which a retry may succeed. Undefined if waiting does not help. */
  readonly retryAfterMs?: number;
}

export type Outcome = { readonly kind: 'ACCEPTED'; readonly reply: Reply } | Refused;
