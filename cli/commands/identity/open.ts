// The command `slipway identity open`.
//
// Opening always needs agreement, also for a new site. A lost store looks like a new one until an enrolled node reports,
// which a node that is switched off never does, so a script that runs again could otherwise give its name away.

import { OpenEnrolmentResponse } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import {
  type GetStatusResponse,
  ProvisionerServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { isOfEnrolledNode, unlessLost } from '../../../shared/model/empty-store.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { confirm } from '../../confirm.ts';
import { withIdentities } from '../../connection/connect.ts';
import { commandsFor } from '../../connection/options.ts';
import { labelSite } from '../../connection/site-label.ts';
import { waitForProvisioner } from '../../connection/wait.ts';
import { printJson } from '../../presentation/json/print.ts';
import { textOutput } from '../../rollout/follow.ts';
import type { Terminal } from '../../terminal.ts';
import { findDifferences } from './differences.ts';
import { type IdentityConnection, type IdentityOptions, listPending } from './list.ts';
import { restoreReport } from './restore-report.ts';

interface OpenOptions extends IdentityOptions {
  readonly keepRevision?: true;
  readonly wait?: true;
}

/** The problems that remain of a restore once the site is open. */
const differenceKinds = ['NODES_UNKNOWN', 'CONTENT_UNKNOWN', 'NOT_SEEN_SINCE_RESTORE'];

export async function open(options: OpenOptions, terminal: Terminal): Promise<void> {
  if (options.wait) await waitForProvisioner(options, terminal);
  const response = await withIdentities(options, terminal, async (connection) => {
    const status = await connection.call(ProvisionerServiceService.getStatus, {});
    if (status.nodeKeys?.storeIsNew) terminal.err(await describeEmptyStore(connection, status, terminal));
    else await reportRestore(connection, status, options, terminal);
    // The call would open a store that has closed since the status, to which nobody has agreed.
    if (status.nodeKeys?.enrolmentClosed === false) return { wasClosed: false };
    // Without node keys, there is nothing to open, and the provisioner's refusal says so.
    if (status.nodeKeys !== undefined)
      await confirm({ action: 'open enrolment', site: labelSite(status.site, connection) }, terminal);
    // The report replaces the provisioner's demand for a publication.
    return await connection.call(connection.client.openEnrolment, { keepRevision: true });
  });
  if (options.json)
    await printJson(
      'slipway.provisioner.v1.OpenEnrolmentResponse',
      OpenEnrolmentResponse,
      response,
      terminal,
    );
  else terminal.out(response.wasClosed ? 'Enrolment is open.\n' : 'Enrolment was already open.\n');
}

/** Prints what differs from a restored store. */
async function reportRestore(
  connection: IdentityConnection,
  status: GetStatusResponse,
  options: OpenOptions,
  terminal: Terminal,
): Promise<void> {
  const { nodeKeys, profiles, siteProblems } = status;
  const isClosed = nodeKeys?.enrolmentClosed === true;
  if (!isClosed && !siteProblems?.problems.some(({ kind }) => differenceKinds.includes(kind))) return;
  const differences = await findDifferences(connection, terminal);
  const site = {
    isClosed,
    isPublishing: profiles?.publication !== undefined,
    needsApply: profiles?.publication?.isRestored === true && !options.keepRevision,
  };
  const { write, view } = textOutput(terminal, options.json === true);
  write(restoreReport(differences, site, commandsFor(options), view));
}

/** A node that is enrolled shows that a new store replaces a lost one. */
async function describeEmptyStore(
  connection: IdentityConnection,
  { nodeKeys }: GetStatusResponse,
  terminal: Terminal,
): Promise<string> {
  // The status lags behind discovery's refusals by a few seconds.
  const { machines } = await listPending(connection, terminal);
  const enrolled = machines.filter(({ refusal }) => refusal !== undefined && isOfEnrolledNode(refusal));
  if (!nodeKeys?.storeIsLost && enrolled.length === 0) return `The store is empty. ${unlessLost}.\n`;
  const example = enrolled[0]?.refusal?.identity;
  const missing = example
    ? `${count(enrolled.length, 'enrolled node')}, such as ${printable(example)}`
    : 'enrolled nodes';
  return (
    `warning: the store is lost: it lacks ${missing}.\n` +
    'Once it is open, any machine with a valid token can take a name that you have not approved. To keep the names, run "slipway restore" instead.\n'
  );
}
