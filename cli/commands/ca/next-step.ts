// Decides the next step of a rotation from the site's files, the services' CAs and the nodes. It does no I/O.
//
// A step waits until the services have loaded the site's files, and then until every node has the last CA statement
// and certificates from the loaded CAs. Retired, refused and skipped nodes do not count.

import { CredentialKind } from '../../../shared/gen/slipway/node/v1/installation.ts';
import type { GetAuthoritiesResponse } from '../../../shared/gen/slipway/provisioner/v1/authorities.ts';
import {
  NodeCondition,
  type NodeRecord,
  NodeState,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { matchesGlob } from '../../../shared/model/name-pattern.ts';
import { isSelfSigned, parseCertificates } from '../../../shared/tls/certificate-chain.ts';
import { type CaStatement, keysOf } from '../../../shared/trust/ca-statement.ts';
import { nameCas, type Step } from '../../site/ca/rotation.ts';
import type { StoredCa } from '../../site/ca/rotation-files.ts';
import type { CaKind } from '../../site/file-table.ts';
import type { ServiceCheck } from './check-services.ts';
import { caStatus, isRejected, statementReasons } from './status.ts';

export interface SiteState {
  /** The files of the CAs to rotate. */
  readonly files: ReadonlyMap<CaKind, Pick<StoredCa, 'signer' | 'bundle'>>;
  readonly statements: readonly CaStatement[];
  readonly loaded: GetAuthoritiesResponse;
  /** Set during a rotation of the site CA. */
  readonly services?: ServiceCheck;
}

export interface LaggingNode {
  readonly record: NodeRecord;
  readonly why: string;
}

export type Decision =
  | { readonly kind: 'AWAIT_SERVICES'; readonly problems: readonly string[] }
  | { readonly kind: 'AWAIT_NODES'; readonly nodes: readonly LaggingNode[] }
  | { readonly kind: 'STEP'; readonly step: Step; readonly skipped: readonly LaggingNode[] };

export const stepAfter = { add: 'switch', switch: 'drop', drop: 'finish', finish: 'add' } as const;
const certificateKinds = { node: CredentialKind.TLS_CERTIFICATE, ssh: CredentialKind.SSH_HOST_CERTIFICATE };

/**
 * @param last the last step that was taken; `finish` before a rotation
 * @param skip globs of the nodes not to wait for
 */
export function nextStep(
  last: Step,
  site: SiteState,
  records: readonly NodeRecord[],
  skip: readonly string[],
): Decision {
  const problems = serviceProblems(site);
  if (problems.length > 0) return { kind: 'AWAIT_SERVICES', problems };
  const lagging = last === 'finish' ? [] : laggingNodes(site, records);
  const nodes = lagging.filter(({ record }) => !skip.some((glob) => matchesGlob(glob, record.identity)));
  return nodes.length > 0
    ? { kind: 'AWAIT_NODES', nodes }
    : { kind: 'STEP', step: stepAfter[last], skipped: lagging };
}

/** Returns no lines if every service has loaded the site's files. */
export function serviceProblems({ files, statements, loaded, services }: SiteState): string[] {
  const stale = [...files].filter(([kind, { signer, bundle }]) => {
    const trusted = parseCertificates(loaded[kind]?.trusted.join('') ?? '');
    if (kind === 'site' && loaded.caStatement !== (statements.at(-1)?.number ?? 0)) return true;
    // The provisioner ignores an unrelated intermediate in the node CA's file.
    const listed = kind === 'node' ? bundle.filter(isSelfSigned) : bundle;
    return loaded[kind]?.signer !== signer || keysOf(trusted).sort().join() !== keysOf(listed).sort().join();
  });
  const names = nameCas(stale.map(([kind]) => kind));
  return [
    ...(names ? [`the provisioner has not loaded this directory's ${names}`] : []),
    ...loaded.memberDifferences,
    ...(services?.problems ?? []),
  ];
}

function laggingNodes(site: SiteState, records: readonly NodeRecord[]): LaggingNode[] {
  // After a restore, a node can already have a statement that the site has yet to sign again.
  const isAhead = ({ caStatement = 0, trustedCas }: NodeRecord) =>
    caStatement === (site.statements.at(-1)?.number ?? 0) + 1 &&
    trustedCas.join() === site.files.get('site')?.signer;
  const { lacking } = caStatus(
    records.filter((each) => !isAhead(each)),
    site.statements,
  );
  const reasons = new Map(lacking.map(({ identity, reason }) => [identity, statementReasons[reason]]));
  return records.flatMap((record) => {
    const lack = reasons.get(record.identity);
    const why = [lack && `CA statement: ${lack}`, certificateLag(record, site)].filter(Boolean).join('; ');
    return why ? { record, why } : [];
  });
}

function certificateLag(record: NodeRecord, { files, loaded }: SiteState): string | undefined {
  const { installation, renewal, state, credentialExpiresAt } = record;
  const kinds = (['node', 'ssh'] as const).filter((kind) => files.has(kind));
  if (kinds.length === 0 || isRejected(record)) return undefined;
  if (state === NodeState.RUNNING || state === NodeState.AWAITING_CONFIRMATION) return 'is being provisioned';
  if (installation === undefined)
    return (
      credentialExpiresAt && 'does not check in; reprovision it if it has a certificate, and then skip it'
    );
  const { credentials, reported, condition } = installation;
  const isUnknown =
    credentials.length === 0 && !reported && (credentialExpiresAt || condition === NodeCondition.UNKNOWN);
  const stale = kinds.filter((ca) =>
    credentials.some(
      ({ kind, authority }) => kind === certificateKinds[ca] && authority !== loaded[ca]?.digest,
    ),
  );
  if ((!isUnknown && stale.length === 0) || renewal?.reason === 'NODE_REFUSED') return undefined;
  if (record.findings.some(({ code }) => code === 'RENEWAL_WAITING'))
    return 'its renewal waits until you finish the restore with "slipway identity open"';
  if (renewal?.reason) return `its renewal failed: ${renewal.reason}: ${renewal.message}`;
  const edits = installation.modifiedCount > 0 ? ', and has edited files' : '';
  return isUnknown
    ? 'its certificates are not known yet'
    : `awaits a renewal for the ${nameCas(stale)}${edits}`;
}
