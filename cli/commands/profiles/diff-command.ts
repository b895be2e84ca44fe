// The `slipway profiles diff` command: loads both sets, and selects the nodes to compare.

import { stat } from 'node:fs/promises';
import { type Command, Option } from 'commander';
import { SettingsError } from '../../../client/settings-error.ts';
import type { ProfileSet } from '../../../services/provisioner/offline/profiles.ts';
import {
  type Bundle,
  loadBundle,
  loadProfiles,
  ProfileFiles,
} from '../../../services/provisioner/offline/profiles.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { messageOf } from '../../../shared/errors.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { RpcError } from '../../../shared/grpc/errors.ts';
import { matchesGlob } from '../../../shared/model/name-pattern.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError, exitCodes, UsageError } from '../../command-error.ts';
import { withFleet } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions, flagOf } from '../../connection/options.ts';
import { profileInputPages } from '../../connection/profile-inputs.ts';
import { fetchBundle, findRevision } from '../../connection/revisions.ts';
import { addFilterOptions, type FilterOptions, filterNames, filterOf } from '../../options/node-filter.ts';
import { addNodeOptions, identityOf, type NodeOptions, readNodeValues } from '../../options/node-values.ts';
import { compareNodes, type DiffReport, reportText } from '../../presentation/diff/report.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { defaultProfilesFile, profileFilesAt } from '../../site/profiles.ts';
import type { Terminal } from '../../terminal.ts';
import { filesAtRevision } from './git-revision.ts';

interface Options extends ConnectionOptions, Omit<FilterOptions, 'label'>, NodeOptions {
  readonly rows?: true;
  readonly node?: readonly string[];
  readonly json?: true;
}

type Sets = readonly [old: ProfileSet, next: ProfileSet];

/** The other filters need no service. */
const fleetFilters = filterNames.filter((name) => name !== 'match' && name !== 'exclude' && name !== 'label');
const fleetFlags = [...fleetFilters, 'provisioner', 'context'] as const;
const nodeFlags = [
  'fact',
  'facts',
  'labels',
  'extension',
  'extensions',
  'tpm',
  'tpmCertified',
  'join',
  'claims',
] as const;

export function defineDiff(command: Command, fileHelp: string, terminal: Terminal): void {
  command
    .description("Show how an edit of the profiles changes each node's files")
    .argument('<OLD>', 'profiles file, a git revision of NEW, or the ID of a change')
    .argument('[NEW]', fileHelp)
    .option('--json', 'print JSON');
  addFilterOptions(command)
    .optionsGroup('Without a service (--label then sets a label):')
    .addOption(new Option('--rows', 'compare the rows of both data files').conflicts([...fleetFlags, 'node']))
    .addOption(
      new Option('--node <NAME>', 'compare this node (repeatable)')
        .argParser((name, before: string[] = []) => [...before, name])
        .conflicts([...fleetFlags]),
    );
  addConnectionOptions(addNodeOptions(command), 'provisioner')
    .addHelpText(
      'after',
      "\nWithout --rows or --node, it renders the fleet's nodes from the inputs that the provisioner has stored.\n" +
        'Exit codes: 0 with or without differences, 1 a limit is exceeded, 2 invalid.',
    )
    .action(async (old: string, file: string | undefined, options: Options) =>
      diff(old, file ?? (await defaultProfilesFile()), options, terminal),
    );
}

async function diff(old: string, file: string, options: Options, terminal: Terminal): Promise<void> {
  const isLocal = options.rows || options.node !== undefined;
  const nodeFlag = nodeFlags.find((name) => options[name] !== undefined);
  if (nodeFlag && !isLocal) throw new UsageError(`${flagOf(nodeFlag)} needs --rows or --node NAME`);
  const sets = await loadSets(old, expandHome(file, terminal.env), options, terminal);
  const fleet = isLocal ? undefined : await compareFleet(sets, options, terminal);
  const report = fleet ?? (await compareLocally(sets, options, terminal));
  if (report.unchanged + report.groups.length + report.skipped.length === 0)
    terminal.err('warning: no node was selected; check the filters, or pass --rows or --node NAME\n');
  if (!options.json) return terminal.out(reportText(report));
  const source = fleet ? 'FLEET' : options.node ? 'NAMES' : 'ROWS';
  const [oldRevision, newRevision] = sets.map(({ revision }) => revision);
  terminal.out(jsonDocument({ source, oldRevision, newRevision, ...report }));
}

async function loadSets(old: string, file: string, options: Options, terminal: Terminal): Promise<Sets> {
  const load = (files: ProfileFiles) => loadProfiles(files, undefined, { secrets: 'MASK' });
  const next = await load(profileFilesAt(file)).catch((cause: unknown) => {
    if (!(cause instanceof ConfigError)) throw cause;
    throw new UsageError(`cannot load the profiles file NEW: ${cause.message}`, { cause });
  });
  const path = expandHome(old, terminal.env);
  // A branch can have the name of a directory.
  const isFile = (await stat(path).catch(() => undefined))?.isDirectory() === false;
  const loadOld = async () => {
    if (isFile) return await load(profileFilesAt(path));
    const files = await filesInGitOrSite(old, file, options, terminal);
    return await (files instanceof ProfileFiles ? load(files) : loadBundle(files));
  };
  const { set } = await loadOld().catch((cause: unknown) => {
    if (!(cause instanceof ConfigError)) throw cause;
    throw new UsageError(`cannot load OLD (${old}): ${cause.message}`, { cause });
  });
  return [set, next.set];
}

/** Asks the site only for a name that git does not know, and that can be an ID. */
async function filesInGitOrSite(
  old: string,
  file: string,
  options: ConnectionOptions,
  terminal: Terminal,
): Promise<ProfileFiles | Bundle> {
  try {
    return filesAtRevision(old, file, terminal);
  } catch (gitError) {
    if (!(gitError instanceof UsageError) || !/^[0-9a-f]{4}[0-9a-f-]*(-dirty)?$/i.test(old)) throw gitError;
    return await withFleet(options, terminal, async (site) =>
      fetchBundle(site, (await findRevision(site, old)).id),
    ).catch((cause: unknown) => {
      throw new UsageError(`${gitError.message}\nThe site has not resolved it either: ${messageOf(cause)}`, {
        cause,
      });
    });
  }
}

/** Returns undefined, with a warning, if there is no provisioner and the flags do not need one. */
async function compareFleet(
  sets: Sets,
  options: Options,
  terminal: Terminal,
): Promise<DiffReport | undefined> {
  let mayFallBack = options.label === undefined && fleetFlags.every((name) => options[name] === undefined);
  const filter = filterOf(options);
  try {
    return await withFleet(options, terminal, (connection) => {
      async function* inputs() {
        for await (const page of profileInputPages(connection, filter)) {
          mayFallBack = false;
          yield* page;
        }
      }
      return compareNodes(...sets, inputs());
    });
  } catch (error) {
    const cause = describeMissingService(error);
    if (!mayFallBack || cause === undefined) throw error;
    terminal.err(`warning: using the data files' rows, without facts or labels: ${printable(cause)}\n`);
    return undefined;
  }
}

function describeMissingService(error: unknown): string | undefined {
  if (error instanceof SettingsError && error.reason === 'CERTIFICATE_REQUIRED')
    return 'no connection to a provisioner is configured';
  if (!(error instanceof CommandError) || error.exitCode !== exitCodes.unreachable) return undefined;
  // An error with a reason comes from the provisioner itself.
  return error.cause instanceof RpcError && error.cause.reason === '' ? error.message : undefined;
}

async function compareLocally(sets: Sets, options: Options, terminal: Terminal): Promise<DiffReport> {
  const names = options.node?.map(identityOf) ?? sets.flatMap(({ data }) => [...(data?.rows.keys() ?? [])]);
  if (names.length === 0) throw new UsageError('the profiles have no data rows to compare; pass --node NAME');
  const values = await readNodeValues(options, terminal);
  const glob = options.match?.toLowerCase() ?? '*';
  const isExcluded = (name: string) => options.exclude?.some((each) => matchesGlob(each.toLowerCase(), name));
  const selected = [...new Set(names)].filter((name) => matchesGlob(glob, name) && !isExcluded(name)).sort();
  const inputs = selected.map((identity) => ({ identity, ...values }));
  return await compareNodes(...sets, inputs);
}
