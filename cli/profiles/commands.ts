// The `slipway profiles` commands, which read a profiles file without any service.

import type { Command } from 'commander';
import { ProfileFiles } from '../../services/provisioner/configuration/profiles/files.js';
import { type LoadedProfiles, loadProfiles } from '../../services/provisioner/configuration/profiles/load.js';
import { evaluateProfiles, readJson } from '../../services/provisioner/configuration/profiles/profile-set.js';
import { ProfileError } from '../../services/provisioner/model/profile.js';
import { isMap } from '../../shared/config/freeze.js';
import { ConfigError } from '../../shared/config-error.js';
import { expandHome } from '../../shared/files/home.js';
import { parseIdentity } from '../../shared/model/identity.js';
import { printable } from '../../shared/telemetry/printable.js';
import { count } from '../../shared/text.js';
import { CommandError, exitCodes, SilentExitError, UsageError } from '../command-error.js';
import { readText } from '../files/read.js';
import { jsonDocument } from '../json/print.js';
import type { Terminal } from '../terminal.js';
import { collectLabel } from '../text/option-parsers.js';
import { renderedDocument, renderedLines } from './lines.js';

const defaultFile = 'profiles.yaml';

/** In characters, as for the default `max_inventory`. */
const maxJsonLength = 4 * 2 ** 20;

interface CheckOptions {
  readonly strict?: true;
  readonly json?: true;
}

type Pairs = Readonly<Record<string, string>>;

interface RenderOptions {
  readonly profiles: string;
  readonly fact?: Pairs;
  readonly facts?: string;
  readonly label?: Pairs;
  readonly labels?: string;
  readonly extension?: Pairs;
  readonly extensions?: string;
  readonly tpm?: string;
  readonly tpmCertified?: boolean;
  readonly json?: true;
}

export function defineProfiles(profiles: Command, terminal: Terminal): void {
  profiles
    .command('check')
    .description('Validate a profiles file with its data and templates')
    .argument('[FILE]', 'profiles file', defaultFile)
    .option('--strict', 'also fail if there are warnings')
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExit codes: 0 valid, 2 invalid.')
    .action((file: string, options: CheckOptions) => check(file, options, terminal));
  const render = profiles
    .command('render')
    .description('Show what the profiles give a node')
    .argument('<NAME>', "the node's identity")
    .option('--profiles <FILE>', 'profiles file', defaultFile);
  for (const [name, what] of Object.entries({ fact: 'fact', label: 'label', extension: 'token extension' })) {
    render
      .option(`--${name} <NAME=VALUE>`, `set a ${what} (repeatable)`, collectLabel)
      .option(
        `--${name}s <FILE>`,
        `read ${what}s from a JSON object, or from its file ("-" for standard input)`,
      );
  }
  render
    .option('--tpm <HASH>', 'give the node a TPM with this endorsement key')
    .option('--tpm-certified', "treat that TPM's certificate as verified")
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nExit codes: 0 rendered, 1 the profile fails for this node, 2 invalid, 3 no profile matches.',
    )
    .action((name: string, options: RenderOptions) => renderNode(name, options, terminal));
}

/** Returns the error instead of throwing it. */
function load(file: string, { env }: Terminal): Promise<LoadedProfiles | ConfigError> {
  return loadProfiles(new ProfileFiles(expandHome(file, env))).catch((error: unknown) => {
    if (error instanceof ConfigError) return error;
    throw error;
  });
}

function reportInvalid({ message }: ConfigError, terminal: Terminal): SilentExitError {
  terminal.err(`${message.split('\n').map(printable).join('\n')}\n`);
  return new SilentExitError(exitCodes.usage);
}

async function check(file: string, options: CheckOptions, terminal: Terminal): Promise<void> {
  const loaded = await load(file, terminal);
  if (loaded instanceof ConfigError) {
    if (!options.json) throw reportInvalid(loaded, terminal);
    terminal.out(jsonDocument({ ok: false, problems: loaded.problems, warnings: [] }));
    throw new SilentExitError(exitCodes.usage);
  }
  const { set, warnings } = loaded;
  const ok = !options.strict || warnings.length === 0;
  const [profiles, rows] = [set.profiles.length, set.data?.rows.size ?? 0];
  if (options.json) {
    terminal.out(
      jsonDocument({ ok, problems: [], warnings, revision: set.revision, profiles, dataRows: rows }),
    );
  } else {
    for (const warning of warnings) terminal.err(`warning: ${printable(warning)}\n`);
    if (ok)
      terminal.out(
        `ok: ${count(profiles, 'profile')}, ${count(rows, 'data row')}, revision ${set.revision}\n`,
      );
  }
  if (!ok) throw new SilentExitError(exitCodes.usage);
}

async function renderNode(name: string, options: RenderOptions, terminal: Terminal): Promise<void> {
  const identity = parseIdentity(name);
  if (identity === undefined) throw new UsageError(`"${printable(name)}" is not a valid identity`);
  const facts = nest(await readObject(options.facts, 'the facts', terminal), options.fact);
  const extensions = nest(
    await readObject(options.extensions, 'the extensions', terminal),
    options.extension,
  );
  const labels = Object.entries({
    ...(await readObject(options.labels, 'the labels', terminal)),
    ...options.label,
  });
  const loaded = await load(options.profiles, terminal);
  if (loaded instanceof ConfigError) throw reportInvalid(loaded, terminal);
  try {
    const evaluation = evaluateProfiles(loaded.set, {
      identity,
      inventory: { factsJson: JSON.stringify(facts) },
      claimsJson: JSON.stringify({ extensions }),
      tpm:
        options.tpm === undefined
          ? null
          : { ekSha256: options.tpm, certified: options.tpmCertified === true },
      labels: Object.fromEntries(labels.map(([key, value]) => [key, String(value)])),
    });
    if (evaluation === undefined) {
      const message = `no profile matches ${identity}; a run would call the helper, or defer the node if none is set`;
      throw new CommandError(message, { exitCode: exitCodes.notFound });
    }
    const document = renderedDocument(identity, evaluation);
    terminal.out(options.json ? jsonDocument(document) : `${renderedLines(document).join('\n')}\n`);
  } catch (cause) {
    throw cause instanceof ProfileError ? new CommandError(printable(cause.message), { cause }) : cause;
  }
}

/** @param given a JSON object, or the file that contains one */
async function readObject(
  given: string | undefined,
  description: string,
  terminal: Terminal,
): Promise<object> {
  if (given === undefined) return {};
  const text = given.startsWith('{')
    ? given
    : await readText(given, description, terminal, { maxLength: maxJsonLength });
  try {
    const value = readJson(text, description);
    if (isMap(value)) return value;
  } catch (cause) {
    throw cause instanceof ProfileError ? new UsageError(cause.message, { cause }) : cause;
  }
  throw new UsageError(`expected a JSON object for ${description}`);
}

/** Sets each value at its dotted path, such as `os.name`. */
function nest(base: object, pairs: Pairs = {}): unknown {
  const set = (target: unknown, [key, ...rest]: readonly string[], value: string): unknown => {
    if (key === undefined) return value;
    const map = isMap(target) ? target : {};
    return { ...map, [key]: set(map[key], rest, value) };
  };
  return Object.entries(pairs).reduce<unknown>(
    (target, [path, value]) => set(target, path.split('.'), value),
    base,
  );
}
