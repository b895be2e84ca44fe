// Derives the list of the site's problems from the state of the components, and readiness from that list.

import { type ProblemKind, problemKinds } from '../../../../shared/attention/kinds.ts';
import { noRevisionMessage } from '../../../../shared/grpc/obstacle.ts';
import { emptyStoreAdvice } from '../../../../shared/model/empty-store.ts';
import type { Readiness } from '../../../../shared/telemetry/monitor.ts';
import { count } from '../../../../shared/text.ts';
import { expiryWarnings, tlsValidities, type Validity } from '../../../../shared/tls/expiry.ts';
import { siteAdminName } from '../../../../shared/tls/site-admin.ts';
import type { TlsFiles } from '../../../../shared/tls/tls-files.ts';
import type { Membership } from '../../cluster/membership.ts';
import { joinPrefix, type PeerSettings } from '../../cluster/peer-settings.ts';
import type { ProfileSource } from '../../content/profiles/profile-source.ts';
import type { Breaker } from '../../cycle/queue/breaker.ts';
import type { CopyGuard } from '../../cycle/sightings/copy-guard.ts';
import type { Sightings } from '../../cycle/sightings/sightings.ts';
import { type EnrolmentClosure, enrolmentClosures, isEmptyStore } from '../../model/binding.ts';
import type { ListedOperator } from '../../model/operator-certificate.ts';
import type { SiteProblem } from '../../model/problem.ts';
import type { EventStore } from '../../state/events/log/event-store.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import type { DamageList } from '../../state/store/damage.ts';
import type { DatabaseHealth } from '../../state/store/database-health.ts';
import type { CredentialState, StaleFile } from '../status/credentials.ts';
import type { Webhooks } from '../webhooks/webhooks.ts';
import { operatorExpiries } from './operator-expiry.ts';
import type { SizeLimit } from './size-limits.ts';

/** The sources that need I/O, which the fault simulation omits. */
export interface PolledSources {
  readonly expiries?: { readonly validities: readonly Validity[]; readonly invalid: readonly StaleFile[] };
  readonly storeProbe?: { readonly error: string | undefined };
  readonly damage?: Pick<DamageList, 'list' | 'causeOfRestore'>;
  readonly peerSettings?: Pick<PeerSettings, 'differences'>;
  readonly backups?: { readonly whyOverdue: string | undefined };
  readonly secretsKey?: { readonly message: string; readonly advice: string } | undefined;
  readonly copyGuard?: Pick<CopyGuard, 'whyHalted' | 'isChecking'>;
  readonly operators?: readonly ListedOperator[];
  readonly sizes?: readonly SizeLimit[];
  readonly webhooks?: Pick<Webhooks, 'all'>;
  readonly rollouts?: readonly {
    readonly id: string;
    readonly needsFollowUp: boolean;
    readonly servesFailedProfile: boolean;
    readonly advice?: string | undefined;
  }[];
}

export interface ProblemSources extends PolledSources {
  readonly certificate: Pick<TlsFiles, 'current' | 'expiryMessage'> | undefined;
  readonly credentials: readonly CredentialState[];
  readonly nodes: Readonly<Record<'EXPIRING' | 'EXPIRED', number>>;
  readonly enrolmentClosure: EnrolmentClosure | undefined;
  /** The numbers of this member's nodes that differ from a restored store. */
  readonly differences?: Readonly<Record<'unbound' | 'newer' | 'notSeen', number>>;
  readonly sightings: Pick<Sightings, 'disconnectedReason' | 'statuses'>;
  readonly eventLog: Pick<EventStore, 'status'>;
  readonly records: Pick<NodeRecords, 'storeError'>;
  readonly database: Pick<DatabaseHealth, 'outage'> | undefined;
  readonly membership: Pick<Membership, 'suspendedReason' | 'view' | 'self'> | undefined;
  readonly breaker: Pick<Breaker, 'status'>;
  readonly profiles:
    | (Pick<ProfileSource, 'status'> & Partial<Pick<ProfileSource, 'secretProblems'>>)
    | undefined;
}

export interface FoundProblem extends SiteProblem {
  readonly kind: ProblemKind;
  readonly blocksReadiness?: true;
}

const blocking = { blocksReadiness: true } as const;

/** A missing directory must not cause an event for each of its secrets. */
const maxSecretProblems = 10;
/** Certificates expire together if their CA's expiry has limited them. */
const maxOperatorProblems = 10;
/** The files of the certificates that `slipway init` creates, by their holders' names. */
const siteOwnFiles = new Map([
  [siteAdminName, 'operator'],
  ['operator', 'operator'],
  ['viewer', 'viewer'],
]);
const renewOwnAdvice =
  'Run `slipway certs renew`, and replace any copies of certs/NAME.pem. The problem ends with the next call that uses the renewed file.';

/** A new site's first steps are not faults. The problem of a store that proves to be lost escalates, and is announced again. */
const firstStep = { severity: 'WARNING' } as const;

/** A webhook's retries cover a shorter outage. */
const maxWebhookLagMs = 5 * 60_000;

/** The use of a limit from which a problem has each severity. */
const sizePercents = { WARNING: 80, URGENT: 95 } as const;

/** Returns the problems that this process sees, at most one for each kind and subject. */
export function findProblems(sources: ProblemSources, now: number): FoundProblem[] {
  const { certificate, database, membership } = sources;
  const outage =
    database?.outage === undefined ? undefined : `the database is unavailable: ${database.outage}`;
  const whyHalted = sources.copyGuard?.whyHalted;
  // The other problems of a halted copy follow from this one, or invite changes that it must not make.
  if (whyHalted !== undefined) return problem('ORIGINAL_RUNNING', 'store', whyHalted, blocking);
  const all = [
    ...problem('CREDENTIAL_EXPIRY', 'tls.cert', certificate?.expiryMessage, blocking),
    ...problem('STORE_UNWRITABLE', 'database', outage, blocking),
    ...problem('LEASE_LAPSED', 'cluster', !outage && membership?.suspendedReason, blocking),
    ...discoveryProblems(sources),
    ...storeProblems(sources),
    ...damageProblems(sources),
    ...credentialProblems(sources, now),
    ...operatorProblems(sources, now),
    ...nodeProblems(sources),
    ...enrolmentProblems(sources),
    ...restoreProblems(sources),
    ...provisioningProblems(sources),
    ...problem('BACKUP_OVERDUE', 'store', sources.backups?.whyOverdue),
    ...keyProblems(sources),
    ...secretProblems(sources),
    ...peerProblems(sources),
    ...settingsProblems(sources),
    ...sizeProblems(sources),
  ];
  return all.filter(
    (each) => each === all.find(({ kind, subject }) => kind === each.kind && subject === each.subject),
  );
}

/** The first blocking problem makes the provisioner not ready. The others are warnings. */
export function readinessOf(problems: readonly FoundProblem[]): Readiness {
  const why = problems.find((each) => each.blocksReadiness)?.message;
  if (why !== undefined) return { ready: false, why };
  return { ready: true, warning: problems.map((each) => each.message).join('; ') || undefined };
}

function discoveryProblems({ sightings, copyGuard }: ProblemSources): FoundProblem[] {
  const why = sightings.disconnectedReason;
  if (why === undefined || !copyGuard?.isChecking)
    return problem('DISCOVERY_UNREACHABLE', 'discovery', why, blocking);
  const message =
    'discovery is not watched yet: the restored provisioner is checking that its original has stopped';
  return problem('DISCOVERY_UNREACHABLE', 'discovery', message, {
    ...blocking,
    advice: 'Wait up to 15 seconds.',
  });
}

/** The stores share a disk or a database, so their failures are one problem. */
function storeProblems({
  eventLog,
  storeProbe,
  records,
  webhooks,
  database,
}: ProblemSources): FoundProblem[] {
  const stalled = webhooks?.all.map((each) => each.status()).find((each) => each.isStalled);
  const errors = [
    eventLog.status.failing && `the event log is not written: ${eventLog.status.error}`,
    storeProbe?.error,
    records.storeError && `the node records are not written: ${records.storeError}`,
    stalled && `webhooks are stalled: ${stalled.cursor.lastError}`,
  ];
  return problem('STORE_UNWRITABLE', database ? 'database' : 'data_dir', errors.filter(Boolean).join('; '));
}

/** The damage that has closed enrolment is listed until a person opens the site. */
function damageProblems({ damage, enrolmentClosure }: ProblemSources): FoundProblem[] {
  const cause = enrolmentClosure === undefined ? undefined : damage?.causeOfRestore;
  const untilOpened = {
    severity: 'CRITICAL',
    advice:
      'Check the disk, and what else writes to `data_dir`. The problem ends when enrolment is open again.',
  } as const;
  return [
    ...(cause === undefined ? [] : problem('STORE_DAMAGED', cause.file, cause.message, untilOpened)),
    ...(damage?.list() ?? []).flatMap(({ file, message, advice }) =>
      problem('STORE_DAMAGED', file, message, advice ? { advice } : {}),
    ),
  ];
}

function credentialProblems(
  { certificate, credentials, expiries }: ProblemSources,
  now: number,
): FoundProblem[] {
  const authorities = credentials.flatMap(({ name, expiresAt }) =>
    name.startsWith('certificates.') && expiresAt !== undefined ? { subject: name, expiresAt } : [],
  );
  const validities = [
    ...tlsValidities(certificate?.current),
    ...authorities,
    ...(expiries?.validities ?? []),
  ];
  // An expired authority reports that as its fault too.
  const faults = credentials.map(({ name, expiresAt = now, problem, reloadError }) => ({
    name,
    problem: name === 'tls.cert' || expiresAt >= now ? problem : reloadError,
  }));
  return [
    ...expiryWarnings(validities, now).flatMap(({ subject, message, severity }) =>
      problem('CREDENTIAL_EXPIRY', subject, message, { severity }),
    ),
    ...credentials
      .filter(({ name }) => name !== 'tls.cert')
      .flatMap(({ name, whyNot }) =>
        problem(
          'SIGNER_UNAVAILABLE',
          name,
          whyNot && `runs wait for ${name}, which cannot be used: ${whyNot}`,
        ),
      ),
    ...[...faults, ...(expiries?.invalid ?? [])].flatMap(({ name, problem: why }) =>
      problem(
        name === 'certificates.vault' ? 'SIGNER_UNAVAILABLE' : 'FILE_INVALID',
        name,
        why && `${name}: ${why}`,
      ),
    ),
  ];
}

function operatorProblems({ operators = [], expiries }: ProblemSources, now: number): FoundProblem[] {
  const all = operatorExpiries(operators, expiries?.validities ?? [], now);
  const others = all.length - maxOperatorProblems;
  return [
    ...all.slice(0, maxOperatorProblems).flatMap(({ subject, message, severity, word }) => {
      const advice = siteOwnFiles.has(word) ? renewOwnAdvice : problemKinds.OPERATOR_EXPIRY.advice;
      return problem('OPERATOR_EXPIRY', subject, message, {
        severity,
        advice: advice.replaceAll('NAME', siteOwnFiles.get(word) ?? word),
      });
    }),
    ...problem(
      'OPERATOR_EXPIRY',
      'other certificates',
      others > 0 &&
        `"slipway operator list" shows ${count(others, 'more certificate')} in use and near or past expiry`,
    ),
  ];
}

function nodeProblems({ nodes: { EXPIRED, EXPIRING }, membership }: ProblemSources): FoundProblem[] {
  const owner = membership ? ` of member ${membership.self.name}` : '';
  const credentialsOf = (nodes: number) => `the credentials of ${count(nodes, 'node')}${owner}`;
  // These are two problems, so that a node that is gone for good does not hide later failures of renewal.
  return [
    ...problem(
      'NODE_CREDENTIALS',
      'expired credentials',
      EXPIRED > 0 && `${credentialsOf(EXPIRED)} have expired`,
      { severity: 'CRITICAL', affected: EXPIRED },
    ),
    ...problem(
      'NODE_CREDENTIALS',
      'overdue renewals',
      EXPIRING > 0 && `${credentialsOf(EXPIRING)} expire soon, and their renewal is overdue`,
      { affected: EXPIRING },
    ),
  ];
}

function enrolmentProblems({ enrolmentClosure, damage }: ProblemSources): FoundProblem[] {
  if (enrolmentClosure === undefined) return [];
  const isDamaged = damage?.causeOfRestore !== undefined;
  // Damage explains an empty store before any node has reported.
  const closure = isDamaged && enrolmentClosure === 'NEW' ? 'LOST' : enrolmentClosure;
  const message = isDamaged
    ? 'enrolment is closed, because the store was damaged'
    : enrolmentClosures[closure];
  return problem('ENROLMENT_CLOSED', 'enrolment', message, {
    ...(isEmptyStore(closure) && asAdvice(emptyStoreAdvice[closure])),
    ...(closure === 'NEW' && firstStep),
  });
}

/** A closed store is itself a problem, which covers the nodes that it lacks, and those that have not checked in. */
function restoreProblems({ differences, enrolmentClosure, membership }: ProblemSources): FoundProblem[] {
  const { unbound = 0, newer = 0, notSeen = 0 } = differences ?? {};
  const owner = membership ? ` of member ${membership.self.name}` : '';
  const about = (kind: ProblemKind, affected: number, start: string, end: string) =>
    problem(kind, 'store', affected > 0 && `${start} ${count(affected, 'node')}${owner}${end}`, { affected });
  const content = about(
    'CONTENT_UNKNOWN',
    newer,
    'the store has lost the content of',
    ', which rollouts leave alone',
  );
  if (enrolmentClosure !== undefined) return content;
  return [
    ...about('NODES_UNKNOWN', unbound, 'renewals have stopped for', ' that the store has lost'),
    ...content,
    ...about(
      'NOT_SEEN_SINCE_RESTORE',
      notSeen,
      'no check-in has come from',
      ' since a restore or a failover',
    ),
  ];
}

function provisioningProblems(sources: ProblemSources): FoundProblem[] {
  const { open, reason } = sources.breaker.status;
  const invalid = sources.profiles?.status.problem;
  const whyNone = sources.profiles?.status.publication?.whyNone;
  return [
    // The error can quote a secret in a template, and problems reach chat, the store and /readyz.
    ...problem(
      'PROFILES_INVALID',
      'profiles',
      invalid && 'the previous profiles stay in use: the changed files are invalid',
    ),
    ...problem(
      'NO_REVISION',
      'profiles',
      whyNone && `new machines wait: ${noRevisionMessage(whyNone)}`,
      sources.enrolmentClosure === 'NEW' ? firstStep : {},
    ),
    ...problem('HELPER_FAILING', 'helper', open && `the helper fails for every node: ${reason}`),
    ...(sources.rollouts ?? []).flatMap(({ id, needsFollowUp, servesFailedProfile, advice }) => {
      const message = servesFailedProfile
        ? `new machines still receive the profile with which rollout ${id} failed`
        : needsFollowUp && `rollout ${id} has stopped with work left to do`;
      return problem('ROLLOUT_UNRESOLVED', id, message, advice ? asAdvice(advice) : {});
    }),
  ];
}

function keyProblems({ secretsKey, membership }: ProblemSources): FoundProblem[] {
  if (secretsKey === undefined) return [];
  const where = membership ? `member ${membership.self.name}: ` : '';
  return problem('SECRETS_KEY', 'digest_key_file', where + secretsKey.message, asAdvice(secretsKey.advice));
}

/** The member is part of the message, so that the status of a cluster lists each member's problem. */
function secretProblems({ profiles, membership }: ProblemSources): FoundProblem[] {
  const all = profiles?.secretProblems ?? [];
  const where = membership ? ` on member ${membership.self.name}` : '';
  const others = all.length - maxSecretProblems;
  return [
    ...all
      .slice(0, maxSecretProblems)
      .flatMap(({ name, message }) =>
        problem('SECRET_MISSING', name, `the secret ${name} is missing${where}: ${message}`),
      ),
    ...problem(
      'SECRET_MISSING',
      'other secrets',
      others > 0 && `secrets_dir${where} lacks ${count(others, 'more secret')}`,
    ),
  ];
}

/** Covers discovery instances, other members and the receivers of webhooks. */
function peerProblems({ sightings, membership, webhooks }: ProblemSources): FoundProblem[] {
  const members = membership?.view.members ?? [];
  const lost = sightings.statuses
    .filter((each) => !each.connected && each.lastError !== '')
    .map(
      ({ discovery, address = discovery, lastError }) => `discovery ${address} is not watched: ${lastError}`,
    );
  return [
    ...problem('DISCOVERY_UNREACHABLE', 'discovery', lost.join('; '), { severity: 'WARNING' }),
    ...members.flatMap(({ name, state }) =>
      problem('MEMBER_DOWN', name, state === 'DOWN' && `member ${name} is down`),
    ),
    ...(webhooks?.all ?? []).flatMap((webhook) => {
      const { name, cursor, lagMs } = webhook.status();
      const isFailing = webhook.isDelivering && cursor.failures > 0 && lagMs > maxWebhookLagMs;
      // The error can quote the receiver's reply, and /readyz is open to anyone.
      return problem('WEBHOOK_FAILING', name, isFailing && `webhook ${name} fails`);
    }),
  ];
}

function settingsProblems({ membership, peerSettings }: ProblemSources): FoundProblem[] {
  const describe = (isSelected: (setting: string) => boolean) =>
    (membership?.view.members ?? [])
      .flatMap((member) => {
        const settings = peerSettings?.differences(member).filter(isSelected).join(', ');
        const pair = [membership?.self.name, member.name].sort().join(' and ');
        return settings ? `members ${pair} differ in ${settings}` : [];
      })
      .join('; ');
  const rules = describe((setting) => setting.startsWith(joinPrefix));
  const others = describe((setting) => !setting.startsWith(joinPrefix));
  return [
    ...problem('JOIN_RULES_DIFFER', 'cluster', rules && `a member may give covered names away: ${rules}`),
    ...problem('MEMBERS_DIFFER', 'cluster', others),
  ];
}

/** The message has no exact count, so that the status of a cluster can merge the members' problems. */
function sizeProblems({ sizes = [] }: ProblemSources): FoundProblem[] {
  return sizes.flatMap(({ subject, name, used, limit, advice = problemKinds.SIZE_LIMIT.advice }) => {
    const percent = Math.floor((100 * used) / limit);
    if (percent < sizePercents.WARNING) return [];
    const severity = percent < sizePercents.URGENT ? 'WARNING' : 'URGENT';
    return problem(
      'SIZE_LIMIT',
      subject,
      `the site has reached ${percent}% of the limit of ${limit} ${name}`,
      { severity, advice },
    );
  });
}

/** A problem's advice has its commands in backticks, and ends with a full stop. */
function asAdvice(text: string): Pick<FoundProblem, 'advice'> {
  return { advice: `${text.replaceAll('"', '`')}.` };
}

/** Returns no problem if there is no message. */
function problem(
  kind: ProblemKind,
  subject: string,
  message: string | false | undefined,
  overrides: Partial<FoundProblem> = {},
): FoundProblem[] {
  const { severity, advice } = problemKinds[kind];
  return message ? [{ kind, subject, severity, message, advice, ...overrides }] : [];
}
