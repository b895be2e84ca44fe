// The `slipway ca rotate` command. Each call takes at most one step of a rotation.

import { setTimeout } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Argument, type Command } from 'commander';
import { messageOf } from '../../../shared/errors.ts';
import { ProvisionerServiceService } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { matchesGlob } from '../../../shared/model/name-pattern.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError, exitCodes, SilentExitError, UsageError } from '../../command-error.ts';
import { confirm } from '../../confirm.ts';
import { withFleet, withProvisioner } from '../../connection/connect.ts';
import { takeoverWaitMs } from '../../connection/current-records.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { allRecords } from '../../connection/records.ts';
import { fetchSiteLabel } from '../../connection/site-label.ts';
import { writeAtomically } from '../../files/write.ts';
import { filterOf, validateGlob } from '../../options/node-filter.ts';
import { viewOf } from '../../presentation/text/view.ts';
import { approvedCas, saveApproval } from '../../site/ca/approvals.ts';
import { nameCas, type Rotation, readRotations, type Step, saveRotation } from '../../site/ca/rotation.ts';
import {
  assertReplaceable,
  cannotRotate,
  casOf,
  createRotation,
  currentCa,
  missingWrites,
  sshKeysOf,
  statementsOf,
} from '../../site/ca/rotation-files.ts';
import { assertReissuable, reissueSiteCredentials } from '../../site/certs/renew.ts';
import { type CaKind, caKinds } from '../../site/file-table.ts';
import { findSite, type SiteChoice, siteOption } from '../../site/find.ts';
import { reportingGrants } from '../../site/grants.ts';
import { limitToSite } from '../../site/own-connection.ts';
import { type AssumeOption, assumeOption, siteRevocations } from '../../site/revocations.ts';
import type { Terminal } from '../../terminal.ts';
import { checkServices, type ServiceCheck } from './check-services.ts';
import { approveCas, fetchCas, fetchServices } from './loaded.ts';
import { type LaggingNode, nextStep, type SiteState, serviceProblems, stepAfter } from './next-step.ts';
import { approvalsToCopy, checklist, discoveryWarnings, filesToCopy, nodeTable } from './rotation-notes.ts';

interface Options extends ConnectionOptions, SiteChoice, AssumeOption {
  readonly skip?: string[];
  readonly skipUnreachable?: true;
  readonly again?: true;
}

interface Call {
  readonly site: string;
  readonly cas: CaKind[];
  readonly options: Options;
  readonly terminal: Terminal;
}

/** The names of the CAs complete `plan` and `done`. */
const steps: Readonly<Record<Step, { readonly plan: string; readonly done: string }>> = {
  add: { plan: 'add the new', done: 'Step 1 of 3: added a new' },
  switch: { plan: 'switch to the new', done: 'Step 2 of 3: switched to the new' },
  drop: { plan: 'drop the old', done: 'Step 3 of 3: dropped the old' },
  finish: { plan: 'finish the rotation of the', done: 'Finished the rotation of the' },
};

const runAgain = 'Run "slipway ca rotate" again to continue.';

/** Services check their files every second. */
const reload = { attempts: 4, intervalMs: 1_100 };

export function defineRotate(ca: Command, terminal: Terminal): void {
  const command = ca
    .command('rotate')
    .description('Take the next step in replacing CAs. Exits with 6 until the rotation is finished')
    .addArgument(new Argument('[CA...]', 'default: those being rotated, or all').choices(caKinds))
    .addOption(siteOption())
    .option(
      '--skip <NAMES>',
      'do not wait for these absent or failing nodes: names or globs, separated by commas (repeatable)',
      (text, earlier: string[] = []) => [
        ...earlier,
        ...text
          .toLowerCase()
          .split(/[\s,]+/)
          .map(validateGlob),
      ],
    )
    .option('--skip-unreachable', 'do not wait for discovery instances that cannot be reached')
    .option('-y, --yes', 'confirm that outside clients, images and operators are ready')
    .option('--again', 'start a rotation of a CA that has been rotated before')
    .addOption(assumeOption());
  addConnectionOptions(command, 'provisioner').action(async (named: CaKind[], given: Options) => {
    const site = findSite(given, terminal);
    const options = limitToSite(site, given, terminal.env);
    const rotations = readRotations(site);
    const last = rotations.at(-1);
    const open = last?.step === 'finish' ? undefined : last;
    const cas =
      named.length > 0 ? caKinds.filter((kind) => named.includes(kind)) : (open?.cas ?? [...caKinds]);
    if (open && !isDeepStrictEqual(cas, open.cas))
      throw new UsageError(
        `the rotation of the ${nameCas(open.cas)} is unfinished; continue it with "slipway ca rotate"`,
      );
    const earlier = rotations.findLast((each) => each.cas.some((kind) => cas.includes(kind)));
    if (earlier && !open && !options.again) {
      const message = `rotation of the ${nameCas(earlier.cas)} finished at ${earlier.at}. To start another, pass --again.`;
      if (!named.every((kind) => rotations.some((each) => each.cas.includes(kind))))
        throw new UsageError(`a ${message}`);
      return terminal.out(`Nothing was changed: the ${message}\n`);
    }
    if (cas.includes('site')) for (const warning of discoveryWarnings(site)) terminal.err(`${warning}\n`);
    await advance({ site, cas, options, terminal }, last, open);
    if (readRotations(site).at(-1)?.step !== 'finish' || open === undefined)
      throw new SilentExitError(exitCodes.unfinished);
  });
}

async function advance(call: Call, last: Rotation | undefined, open: Rotation | undefined): Promise<void> {
  const { site, cas, options, terminal } = call;
  // This needs no connection, because an interrupted switch can leave the operator's certificate unusable.
  if (open && (!open.written || missingWrites(site, open).length > 0)) return takeStep(call, open, open.step);

  const state = await synchronize(call, open);
  const [records, { pause }] = await withFleet(
    { ...options, recordsWaitMs: takeoverWaitMs },
    terminal,
    (connection) =>
      Promise.all([
        open ? allRecords(connection, filterOf({})) : [],
        connection.call(ProvisionerServiceService.getStatus, {}),
      ]),
  );
  const isUnused = (glob: string) =>
    glob !== '' && !records.some(({ identity }) => matchesGlob(glob, identity));
  if (open)
    for (const glob of options.skip?.filter(isUnused) ?? [])
      terminal.err(`warning: --skip ${printable(glob)} matches no node\n`);
  const decision = nextStep(open?.step ?? 'finish', state, records, options.skip ?? []);
  switch (decision.kind) {
    case 'AWAIT_SERVICES':
      return print(call, [
        ...decision.problems.map((problem) => `Waiting: ${problem}.`),
        ...filesToCopy(site, cas),
        runAgain,
      ]);
    case 'AWAIT_NODES':
      printNodes(call, 'Waiting for', decision.nodes);
      return print(call, [
        pause?.paused
          ? 'Nodes receive nothing while the provisioner is paused. Run "slipway resume".'
          : 'Nodes follow when they check in. To continue without some, pass --skip with their names.',
      ]);
    case 'STEP':
      for (const line of state.services?.unchecked ?? [])
        terminal.err(`warning: ${printable(line)}. Make sure that it has this directory's current files.\n`);
      if (decision.skipped.length > 0) printNodes(call, 'Skipping', decision.skipped);
      return takeStep(call, open ?? (await createRotation(site, cas, last, terminal.now())), decision.step);
  }
}

/** Reads the files and the services' CAs. Once the members have the files of a rotation, lets them renew the nodes. */
async function synchronize(call: Call, open: Rotation | undefined): Promise<SiteState> {
  const { site, cas, options, terminal } = call;
  const loaded = await fetchCas(options, terminal, { omitNode: !cas.includes('node'), compareMembers: true });
  for (const kind of cas) {
    if (!loaded[kind]?.signer)
      throw cannotRotate(kind, loaded[kind] ? 'its key is in Vault' : 'the provisioner has none');
    if (kind === 'site' && loaded.caStatement === undefined)
      throw new CommandError(
        'cannot rotate the site CA: the provisioner has no ca_statements. Create ca-statements.json with "slipway ca trust certs/ca.pem --key certs/ca-key.pem", set ca_statements on both services, and restart them',
      );
  }
  const files = new Map(cas.map((kind) => [kind, currentCa(site, kind)]));
  const state = { files, loaded, statements: files.has('site') ? statementsOf(site) : [] };
  if (open === undefined) for (const [kind, ca] of files) assertReplaceable(kind, ca, loaded[kind]);
  // The provisioner would not reload a file whose signing CA has expired.
  if (files.get('node')?.own.every(({ validTo }) => new Date(validTo) <= terminal.now()))
    throw new CommandError('cannot rotate the node CA: it has expired. Run "slipway certs renew" first');
  if (serviceProblems(state).length === 0) await approve(call, open, state);
  if (!open?.cas.includes('site')) return state;
  return { ...state, services: await checkRunningServices(call, open, state) };
}

async function checkRunningServices(
  { options, terminal }: Call,
  open: Rotation,
  { statements }: SiteState,
): Promise<ServiceCheck> {
  const [old, next] = casOf(open, 'site');
  return checkServices(await fetchServices(options, terminal), {
    step: open.step,
    oldCa: old.signer,
    newCa: next.signer,
    caStatement: statements.at(-1)?.number ?? 0,
    skipUnreachable: options.skipUnreachable ?? false,
  });
}

/** Stores the approval in the provisioner, and then its copy in the site. */
async function approve(
  { site, options, terminal }: Call,
  open: Rotation | undefined,
  { loaded }: SiteState,
): Promise<void> {
  // Before the first step, an empty approval shows that the caller may continue the rotation.
  const digestOf = (kind: CaKind) => (open?.cas.includes(kind) ? (loaded[kind]?.digest ?? '') : '');
  const sshTrusted = sshKeysOf(open);
  await approveCas(options, terminal, {
    nodeDigest: digestOf('node'),
    sshDigest: digestOf('ssh'),
    sshTrusted,
  });
  for (const ca of approvedCas) {
    const authority = digestOf(ca);
    if (authority !== '') await saveApproval(site, ca, { authority, sshTrusted, at: terminal.now() });
  }
}

async function takeStep(call: Call, before: Rotation, step: Step): Promise<void> {
  const { site, cas, options, terminal } = call;
  const lookUp = () =>
    siteRevocations(site, terminal, {
      connections: () => [options],
      assumeNotRevoked: options.assumeNotRevoked,
    });
  let revocations = lookUp();
  const revoked = cas.includes('site') && step !== 'finish' ? await revocations.read() : undefined;
  const conditions = before.written ? checklist(site, before, step, revoked) : [];
  if (conditions.length > 0) {
    const source = await confirm(async () => {
      print(call, conditions);
      const action = `${steps[step].plan} ${nameCas(cas)}`;
      return { action, site: await withProvisioner(options, terminal, fetchSiteLabel) };
    }, terminal);
    // The question may have been open for a long time.
    if (source === 'TERMINAL') revocations = lookUp();
  }
  const reissues = step === 'switch' && cas.includes('site');
  if (reissues) await assertReissuable(site, revocations);
  if (!isDeepStrictEqual(readRotations(site).at(-1), before))
    throw new CommandError('another call has continued the rotation; run the command again');

  const rotation = { ...before, step, at: terminal.now().toISOString(), written: true };
  const writes = missingWrites(site, rotation);
  await saveRotation({ ...rotation, written: false });
  try {
    for (const file of writes) await writeAtomically(file, true);
    if (reissues)
      await reportingGrants({ site, context: options.context }, terminal, () =>
        reissueSiteCredentials(site, terminal.now(), revocations),
      );
  } catch (cause) {
    throw new CommandError(
      `the step is incomplete: ${messageOf(cause)}. Fix that, and run the command again`,
      { cause },
    );
  }
  await saveRotation(rotation);
  print(call, [`${steps[step].done} ${nameCas(cas)}.`]);
  if (step === 'finish')
    return print(call, [
      `Remove the old CAs from outside clients, and take a backup. The old keys are in ${rotation.directory}/old, and copies of the new ones in ${rotation.directory}/new.`,
      ...approvalsToCopy(site, cas),
    ]);
  if (step === 'add') print(call, ['Run "slipway backup" now, because earlier backups lack the new keys.']);
  print(call, [...filesToCopy(site, cas), ...checklist(site, rotation, stepAfter[step], revoked)]);
  await awaitReload(call, rotation);
}

/** Starts the renewals in this call if the provisioner reads these files. Otherwise the next call starts them. */
async function awaitReload(call: Call, rotation: Rotation): Promise<void> {
  let problems: string[] = [];
  for (let attempt = 0; attempt < reload.attempts; attempt++) {
    await setTimeout(reload.intervalMs);
    problems = await synchronize(call, rotation).then(serviceProblems, (error: unknown) => [
      messageOf(error),
    ]);
    if (problems.length === 0) break;
  }
  print(call, [...problems.map((problem) => `Waiting: ${problem}.`), runAgain]);
}

function printNodes({ terminal }: Call, verb: string, nodes: readonly LaggingNode[]): void {
  terminal.out(`${verb} ${count(nodes.length, 'node')}:\n${nodeTable(nodes, viewOf(terminal)).join('\n')}\n`);
}

function print({ terminal }: Call, lines: readonly string[]): void {
  for (const line of lines) terminal.out(`${printable(line)}\n`);
}
