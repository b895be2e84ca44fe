// The flags that describe a node to the profiles: its facts, labels, token extensions, TPM and verified claims.

import type { Command } from 'commander';
import { ProfileError, type ProfileInput, readJson } from '../../services/provisioner/offline/profiles.ts';
import { isMap } from '../../shared/json.ts';
import { type Identity, parseIdentity } from '../../shared/model/identity.ts';
import { missingFactsKey } from '../../shared/model/missing-facts.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { UsageError } from '../command-error.ts';
import { readText } from '../files/read.ts';
import type { Terminal } from '../terminal.ts';
import { collectLabel } from './parsers.ts';

/** In characters, as for the default `max_inventory`. */
const maxJsonLength = 4 * 2 ** 20;

type Pairs = Readonly<Record<string, string>>;

export interface NodeOptions {
  readonly fact?: Pairs;
  readonly facts?: string;
  readonly label?: Pairs;
  readonly labels?: string;
  readonly extension?: Pairs;
  readonly extensions?: string;
  readonly tpm?: string;
  readonly tpmCertified?: boolean;
  readonly join?: string;
  readonly claims?: string;
}

/** Adds the flags. If the command already has `--label` as a filter, that flag serves both purposes. */
export function addNodeOptions(command: Command): Command {
  for (const [name, what] of Object.entries({ fact: 'fact', label: 'label', extension: 'token extension' })) {
    if (!command.options.some(({ long }) => long === `--${name}`))
      command.option(`--${name} <NAME=VALUE>`, `set a ${what} (repeatable)`, collectLabel);
    command.option(
      `--${name}s <FILE>`,
      `read ${what}s from a JSON object, or from its file ("-" for standard input)`,
    );
  }
  return command
    .option('--join <RULE>', 'treat the node as enrolled under this join rule')
    .option('--claims <FILE>', "read its JWT's claims from a JSON object, or from its file")
    .option('--tpm <HASH>', 'give the node a TPM with this endorsement key')
    .option('--tpm-certified', "treat that TPM's certificate as verified");
}

/** @throws UsageError */
export function identityOf(name: string): Identity {
  const identity = parseIdentity(name);
  if (identity === undefined) throw new UsageError(`"${printable(name)}" is not a valid identity`);
  return identity;
}

/** Reads the flags and the files that they name. @throws UsageError */
export async function readNodeValues(
  options: NodeOptions,
  terminal: Pick<Terminal, 'env' | 'readInput'>,
): Promise<Omit<ProfileInput, 'identity'>> {
  const facts = nest(await readObject(options.facts, 'the facts', terminal), options.fact);
  const extensions = nest(
    await readObject(options.extensions, 'the extensions', terminal),
    options.extension,
  );
  const labels = Object.entries({
    ...(await readObject(options.labels, 'the labels', terminal)),
    ...options.label,
  });
  if (options.claims !== undefined && options.join === undefined)
    throw new UsageError('--claims needs --join RULE');
  const claims = await readObject(options.claims, 'the claims', terminal);
  return {
    join: options.join === undefined ? undefined : { rule: options.join, claimsJson: JSON.stringify(claims) },
    // No agent has collected these facts, so none of them has timed out.
    inventory: {
      factsJson: JSON.stringify(isMap(facts) && facts.labels ? { [missingFactsKey]: [], ...facts } : facts),
    },
    claimsJson: JSON.stringify({ extensions }),
    tpm:
      options.tpm === undefined ? null : { ekSha256: options.tpm, certified: options.tpmCertified === true },
    labels: Object.fromEntries(labels.map(([key, value]) => [key, String(value)])),
  };
}

/** @param given a JSON object, or the file that contains one */
async function readObject(
  given: string | undefined,
  description: string,
  terminal: Pick<Terminal, 'env' | 'readInput'>,
): Promise<object> {
  if (given === undefined) return {};
  const text = given.startsWith('{')
    ? given
    : await readText(given, description, terminal, { maxLength: maxJsonLength, strictEncoding: true });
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
