// Formats the operator's tasks for each step of a rotation: preparing clients, copying files and visiting nodes.

import { ignoreErrors } from '../../../shared/errors.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { siteAdminName } from '../../../shared/tls/site-admin.ts';
import { table } from '../../presentation/text/table.ts';
import { formatTime } from '../../presentation/text/time.ts';
import type { View } from '../../presentation/text/view.ts';
import { approvalFileOf, approvedCas } from '../../site/ca/approvals.ts';
import type { Rotation, Step } from '../../site/ca/rotation.ts';
import { casOf } from '../../site/ca/rotation-files.ts';
import type { Revocations } from '../../site/certs/revocation-lookup.ts';
import type { CaKind, Service } from '../../site/file-table.ts';
import { filesOfCa, sitePaths } from '../../site/file-table.ts';
import { secretsReminder } from '../../site/kubernetes/reminder.ts';
import { isOnKubernetes, siteFile } from '../../site/layout.ts';
import { holdersOf, openSite } from '../../site/operators.ts';
import { readSettings } from '../../site/settings.ts';
import type { LaggingNode } from './next-step.ts';

/** The conditions that Slipway cannot check. A step that has any needs confirmation. */
const conditions: Partial<Record<Step, Record<CaKind, string[]>>> = {
  switch: {
    site: [
      "Every stopped service, dashboard, operator and API client has the site's ca.pem with both CAs.",
      'You are ready to replace the tokens in images and user data, which pin the old CA.',
    ],
    node: ['TLS clients outside the fleet trust both roots from "slipway ca show".'],
    ssh: ['SSH clients have both lines from "slipway ca show --ssh HOST_PATTERN".'],
  },
  drop: {
    site: [
      'Every stopped service, dashboard, operator and API client has a certificate from the new CA.',
      'Images and user data have a new token, from "slipway user-data", or from provisioning.jwt if the site has it.',
    ],
    node: ['No client or server outside the fleet still has a certificate from the old node CA.'],
    ssh: ['No host outside the fleet still has a certificate from the old SSH host CA.'],
  },
};

/**
 * The nodes that `ca rotate` lists.
 * @limit credentials Those that were seen longest ago are listed, and the others are counted.
 */
const maxListedNodes = 50;

/** Returns the conditions for a step as a list, or no lines if it has none. */
export function checklist(site: string, rotation: Rotation, step: Step, revoked?: Revocations): string[] {
  const items = rotation.cas.flatMap((kind) => conditions[step]?.[kind] ?? []);
  if (items.length === 0) return [];
  const names = rotation.cas.includes('site') ? colleaguesOfOldCa(site, rotation, revoked).join(', ') : '';
  if (names)
    items.push(
      'Each holder of PEM files has loaded the latest ones, from "slipway operator add NAME --pem DIR".',
      `Between the switch and the drop, you run "slipway operator add NAME" again for those who keep access: ${names}.`,
    );
  return [`Before the ${step}, make sure that:`, ...items.map((item) => `  - ${item}`)];
}

/** Returns the colleagues who have an unrevoked certificate from the old CA, and none from the new one. */
function colleaguesOfOldCa(site: string, rotation: Rotation, revoked: Revocations | undefined): string[] {
  const opened = ignoreErrors(() => openSite(site));
  if (opened === undefined) return [];
  // The rotation reissues the site's own certificates.
  const ownNames = [siteAdminName, 'operator', 'viewer'];
  const holders = holdersOf(opened, () => {}).filter(
    ({ role, name, keyHash }) => role !== 'service' && !ownNames.includes(name) && !revoked?.hasKey(keyHash),
  );
  const [old = [], next = []] = casOf(rotation, 'site').map(({ own: [ca] }) =>
    holders.filter(({ certificate }) => certificate.issuer === ca?.subject).map(({ name }) => name),
  );
  return [...new Set(old)].filter((name) => !next.includes(name));
}

/** Lists the files that services on other machines need. The site CA's key is never among them. */
export function filesToCopy(site: string, cas: readonly CaKind[]): string[] {
  if (isOnKubernetes(site)) return secretsReminder(site);
  const ofSite = (service: Service) => [
    sitePaths.siteCa,
    sitePaths.caStatements,
    sitePaths[`${service}Cert`],
    sitePaths[`${service}Key`],
  ];
  const lines = (service: string, names: string[]) => [
    `Copy these files to each ${service} that does not read them from here:`,
    ...names.map((name) => `  ${siteFile(site, name)}`),
  ];
  return [
    ...lines(
      'provisioner',
      cas.flatMap((kind) => (kind === 'site' ? ofSite('provisioner') : Object.values(filesOfCa(kind)))),
    ),
    ...(cas.includes('site') ? lines('discovery service', ofSite('discovery')) : []),
  ];
}

/** Lists the copies of the approvals, which one provisioner needs to repair a restored store. */
export function approvalsToCopy(site: string, cas: readonly CaKind[]): string[] {
  const paths = approvedCas.filter((ca) => cas.includes(ca)).map((ca) => `  ${approvalFileOf(site, ca)}`);
  if (paths.length === 0) return [];
  if (isOnKubernetes(site)) return secretsReminder(site);
  return [
    "If no provisioner reads these files from here, copy them beside the provisioners' CA keys:",
    ...paths,
  ];
}

/** Lists the nodes that were seen longest ago. */
export function nodeTable(nodes: readonly LaggingNode[], view: View): string[] {
  const rows = nodes
    .toSorted((a, b) => Number(a.record.lastSeenAt ?? 0) - Number(b.record.lastSeenAt ?? 0))
    .slice(0, maxListedNodes)
    .map(({ record, why }) => [
      record.identity,
      formatTime(record.lastSeenAt, view) || 'never',
      printable(why),
    ]);
  const columns = ['IDENTITY', 'LAST SEEN', 'WHY'].map((title) => ({ title }));
  return [
    ...table(columns, rows, view),
    ...(nodes.length > rows.length ? [`and ${nodes.length - rows.length} more`] : []),
  ];
}

/** Warns if discovery would not serve the CA statements to a node that missed them. */
export function discoveryWarnings(site: string): string[] {
  if (readSettings(site, 'discovery').has('ca_statements')) return [];
  return [
    `warning: ${siteFile(site, sitePaths.discovery)} does not set ca_statements. A node that is skipped, or returns to an older disk, cannot recover until discovery runs with it.`,
  ];
}
