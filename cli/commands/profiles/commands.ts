// The `slipway profiles` commands.

import type { Command } from 'commander';
import {
  evaluateProfiles,
  type LoadedProfiles,
  type LoadOptions,
  loadProfiles,
  ProfileError,
  profileNotes,
} from '../../../services/provisioner/offline/profiles.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError, exitCodes, SilentExitError } from '../../command-error.ts';
import { addNodeOptions, identityOf, type NodeOptions, readNodeValues } from '../../options/node-values.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { type CheckedCheckout, readCheckedCheckout } from '../../site/git/checked-checkout.ts';
import {
  defaultProfilesFile,
  findUnreadableProfileFiles,
  isInPublishingSite,
  profileFilesAt,
} from '../../site/profiles.ts';
import type { Terminal } from '../../terminal.ts';
import { defineDiff } from './diff-command.ts';
import { renderedDocument, renderedLines } from './lines.ts';
import { addRevisionCommands } from './revision-commands.ts';

const fileHelp = 'profiles file (default: profiles.yaml, or that of the site in this directory)';

interface CheckOptions {
  readonly strict?: true;
  readonly secrets: boolean;
  readonly publish?: true;
  readonly json?: true;
}

interface RenderOptions extends NodeOptions {
  readonly profiles?: string;
  readonly json?: true;
}

export function defineProfiles(profiles: Command, terminal: Terminal): void {
  profiles
    .command('check')
    .description('Validate a profiles file with its data and templates')
    .argument('[FILE]', fileHelp)
    .option('--strict', 'also fail if there are warnings')
    .option('--no-secrets', 'do not read the secrets (default if secrets_dir is missing or empty)')
    .option('--publish', 'also fail if "slipway apply" would refuse a file or the checkout')
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExit codes: 0 valid, 2 invalid.')
    .action(async (file: string | undefined, options: CheckOptions) =>
      check(file ?? (await defaultProfilesFile()), options, terminal),
    );
  const render = profiles
    .command('render')
    .description('Show what the profiles give a node')
    .argument('<NAME>', "the node's identity")
    .option('--profiles <FILE>', fileHelp);
  addNodeOptions(render)
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nExit codes: 0 rendered, 1 the profile fails for this node, 2 invalid, 3 no profile matches.',
    )
    .action((name: string, options: RenderOptions) => renderNode(name, options, terminal));
  defineDiff(profiles.command('diff'), fileHelp, terminal);
  addRevisionCommands(profiles, terminal);
}

/** Returns the error instead of throwing it. */
function load(file: string, { env }: Terminal, options: LoadOptions): Promise<LoadedProfiles | ConfigError> {
  return loadProfiles(profileFilesAt(expandHome(file, env)), undefined, options).catch(returnIfInvalid);
}

/** Returns the error with which `slipway apply` would refuse the files, instead of throwing it. */
function readPublishable(file: string, { env }: Terminal): Promise<CheckedCheckout | ConfigError> {
  return readCheckedCheckout(expandHome(file, env), env).catch(returnIfInvalid);
}

function returnIfInvalid(error: unknown): ConfigError {
  if (error instanceof ConfigError) return error;
  throw error;
}

function reportInvalid({ message }: ConfigError, terminal: Terminal): SilentExitError {
  terminal.err(`${message.split('\n').map(printable).join('\n')}\n`);
  return new SilentExitError(exitCodes.usage);
}

function reportFailedCheck(error: ConfigError, { json }: CheckOptions, terminal: Terminal): SilentExitError {
  if (!json) return reportInvalid(error, terminal);
  terminal.out(jsonDocument({ ok: false, problems: error.problems, warnings: [] }));
  return new SilentExitError(exitCodes.usage);
}

async function check(file: string, options: CheckOptions, terminal: Terminal): Promise<void> {
  const checkout = options.publish && (await readPublishable(file, terminal));
  if (checkout instanceof ConfigError) throw reportFailedCheck(checkout, options, terminal);
  const isPublished = options.publish ?? (await isInPublishingSite(expandHome(file, terminal.env)));
  const secrets = options.secrets ? 'READ_IF_PRESENT' : 'MASK';
  const needsSecretsDir = isPublished ? undefined : 'UNLESS_PUBLISHED';
  const loaded = await load(file, terminal, { secrets, needsSecretsDir, mayBeStored: isPublished });
  if (loaded instanceof ConfigError) throw reportFailedCheck(loaded, options, terminal);
  const { set } = loaded;
  const warnings = [...loaded.warnings];
  for (const { isInSecretsDir, message } of await findUnreadableProfileFiles(expandHome(file, terminal.env)))
    if (options.secrets || !isInSecretsDir) warnings.push(message);
  // The state of one clone does not make the profiles fail --strict.
  const notes = [...(checkout?.warnings ?? []), ...profileNotes(set)];
  const ok = !options.strict || warnings.length === 0;
  const [profiles, rows] = [set.profiles.length, set.data?.rows.size ?? 0];
  const unreadSecrets = [...set.secrets].flatMap(([name, value]) => (value ? [] : name));
  if (options.json) {
    terminal.out(
      jsonDocument({
        ok,
        problems: [],
        warnings,
        ...(notes.length > 0 && { notes }),
        revision: set.revision,
        profiles,
        dataRows: rows,
        ...(set.secrets.size > 0 && { unreadSecrets }),
      }),
    );
  } else {
    for (const warning of warnings) terminal.err(`warning: ${printable(warning)}\n`);
    for (const note of notes) terminal.err(`note: ${printable(note)}\n`);
    const why =
      options.secrets && !isPublished ? ', because secrets_dir is missing, unreadable or empty' : '';
    if (unreadSecrets.length > 0)
      terminal.err(`note: these secrets were not read${why}: ${unreadSecrets.join(', ')}\n`);
    if (ok)
      terminal.out(
        `ok: ${count(profiles, 'profile')}, ${count(rows, 'data row')}, revision ${shortRevision(set.revision)}\n`,
      );
  }
  if (!ok) throw new SilentExitError(exitCodes.usage);
}

async function renderNode(name: string, options: RenderOptions, terminal: Terminal): Promise<void> {
  const identity = identityOf(name);
  const values = await readNodeValues(options, terminal);
  const loaded = await load(options.profiles ?? (await defaultProfilesFile()), terminal, { secrets: 'MASK' });
  if (loaded instanceof ConfigError) throw reportInvalid(loaded, terminal);
  try {
    const evaluation = evaluateProfiles(loaded.set, { identity, ...values });
    if (evaluation === undefined) {
      const needsRule = loaded.set.profiles.some(({ settings }) => settings.match.join !== undefined);
      const hint =
        needsRule && options.claims === undefined ? '. To give it a JWT, pass --join and --claims' : '';
      const message = `no profile matches ${identity}; a run would call the helper, or defer the node if none is set${hint}`;
      throw new CommandError(message, { exitCode: exitCodes.notFound });
    }
    const document = renderedDocument(identity, evaluation);
    terminal.out(options.json ? jsonDocument(document) : `${renderedLines(document).join('\n')}\n`);
  } catch (cause) {
    throw cause instanceof ProfileError ? new CommandError(printable(cause.message), { cause }) : cause;
  }
}
