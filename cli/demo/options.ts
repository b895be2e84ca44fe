// Parses the demo's command line.

import { parseArgs } from 'node:util';
import { messageOf } from '../../shared/errors.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import { collectLabel } from '../options/parsers.ts';
import { parsePort } from '../ui/port.ts';
import type { RehearsalOptions } from './rehearsal/inputs.ts';

export interface DemoOptions {
  /** From 1 to 20,000. */
  readonly nodes: number;
  /** The helper's command line, or undefined for the demo's profiles or, without TLS, the example helper. */
  readonly helper: string | undefined;
  /** Keep everything running after the last node is confirmed. */
  readonly keep: boolean;
  /** Disables TLS, tokens and keys. */
  readonly insecure: boolean;
  /** Set with `--ui`. */
  readonly ui?: DemoUi;
  /** Set with `--profiles`, in which case `nodes` does not apply. */
  readonly rehearsal?: RehearsalOptions;
}

export interface DemoUi {
  /** 0 selects a free port. */
  readonly port: number;
  /** Opens a browser. */
  readonly open: boolean;
}

/** Returns true if the demo's own profiles configure the nodes. Their certificates need TLS, and they would replace a helper. */
export function usesProfiles({ insecure, helper }: DemoOptions): boolean {
  return !insecure && helper === undefined;
}

/** Returns true if the demo shows approvals and a rollout. */
export function hasTour(options: DemoOptions): boolean {
  return options.ui !== undefined && usesProfiles(options);
}

/** The command line is invalid. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

export const usage = `usage: slipway demo [--nodes N] [--helper COMMAND] [--keep] [--insecure] [--ui [--port N] [--no-open]]
       slipway demo --profiles PATH [--identity NAME]... [--allow-deferred] [--keep] [--ui [--port N] [--no-open]]
       npm run demo -- [the same flags]

Starts discovery, the provisioner and simulated nodes on loopback, and shows progress until every node is
confirmed. It then shows one node's steps and what that node received. Uses TLS, node keys, profiles and a
token with one use for each node, all generated for this demo. Exits with 0 if every node was confirmed, and
with 1 otherwise.

  --nodes N           number of nodes, 1 to 20000 (default: 25, or 400 with --ui)
  --helper COMMAND    helper to run instead of the profiles, such as "python3 /path/to/helper.py"
  --keep              keep the services running at the end, until Ctrl-C
  --insecure          disable TLS, tokens and keys; the default helper is then the minimal example
  --ui                show the dashboard while nodes arrive, some of them unhealthy; exit with 0 at Ctrl-C.
                      Without --helper and --insecure, it also shows approvals, profiles and a rollout
  --port N            the dashboard's port (default: a free one)
  --no-open           do not open a browser
  --help              show this help

With --profiles, it rehearses your own profiles on managed mock nodes, with placeholders for the secrets, and
shows what each node received. It runs no hook, contacts no address in the profiles, and writes only to a
temporary directory. Also with --ui, it exits with 1 unless every node was confirmed.

  --profiles PATH     a profiles file, or the directory that has profiles.yaml
  --identity NAME     start this node; repeatable, up to 1000 (default: one for each row of the data file)
  --allow-deferred    also accept a node that its profile defers, such as a frozen one
  --label NAME=VALUE, --fact NAME=VALUE, --extension NAME=VALUE
                      give every node a label, a fact or a token extension; repeatable
  --labels FILE, --facts FILE, --extensions FILE
                      read them from a JSON object, or from its file ("-" for standard input)
`;

/**
 * @param args the arguments after the program name
 * @returns undefined for `--help`
 * @throws UsageError
 */
export function parseDemoOptions(args: readonly string[]): DemoOptions | undefined {
  const values = read(args);
  if (values.help) return undefined;
  const rehearsal = rehearsalOptions(values);
  const { nodes: text = values.ui ? '400' : '25' } = values;
  const nodes = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (nodes < 1 || nodes > 20_000) {
    throw new UsageError(`--nodes ${text}: expected a whole number from 1 to 20000`);
  }
  if (values.helper?.trim() === '') throw new UsageError('--helper: expected a command line');
  return {
    nodes,
    helper: values.helper,
    keep: values.keep,
    insecure: values.insecure,
    ...uiOptions(values),
    ...rehearsal,
  };
}

/** The reason why each flag cannot be combined with --profiles. */
const conflicts = {
  nodes: 'which starts a node for each row of the data file, or for each --identity',
  helper: 'which runs no helper',
  insecure: 'because secrets and managed nodes need TLS and node keys',
} as const;

const rehearsalFlags = [
  'identity',
  'allow-deferred',
  'label',
  'labels',
  'fact',
  'facts',
  'extension',
  'extensions',
] as const;

function rehearsalOptions(values: ReturnType<typeof read>): Pick<DemoOptions, 'rehearsal'> {
  const { profiles, identity: identities = [], labels, facts, extensions } = values;
  if (profiles === undefined) {
    const flag = rehearsalFlags.find((name) => values[name] !== undefined);
    if (flag !== undefined) throw new UsageError(`--${flag} needs --profiles`);
    return {};
  }
  if (profiles === '') throw new UsageError('--profiles: expected a profiles file or its directory');
  for (const flag of ['nodes', 'helper', 'insecure'] as const) {
    if (values[flag] !== undefined && values[flag] !== false)
      throw new UsageError(`--${flag} cannot be combined with --profiles, ${conflicts[flag]}`);
  }
  const rehearsal = {
    profiles,
    identities,
    ...(values['allow-deferred'] && { allowsDeferred: true }),
    label: pairsOf('label', values.label),
    fact: pairsOf('fact', values.fact),
    extension: pairsOf('extension', values.extension),
    ...(labels !== undefined && { labels }),
    ...(facts !== undefined && { facts }),
    ...(extensions !== undefined && { extensions }),
  };
  return { rehearsal };
}

function pairsOf(flag: string, texts: readonly string[] = []): Record<string, string> {
  let pairs: Record<string, string> = {};
  for (const text of texts) {
    try {
      pairs = collectLabel(text, pairs);
    } catch {
      throw new UsageError(`--${flag} ${printable(text)}: expected NAME=VALUE`);
    }
  }
  return pairs;
}

function uiOptions(values: ReturnType<typeof read>): Pick<DemoOptions, 'ui'> {
  if (!values.ui) {
    if (values.port !== undefined || values['no-open'])
      throw new UsageError('--port and --no-open need --ui');
    return {};
  }
  const port = parsePort(values.port ?? '0');
  if (port === undefined) throw new UsageError(`--port ${values.port}: expected a port from 0 to 65535`);
  return { ui: { port, open: !values['no-open'] } };
}

function read(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        nodes: { type: 'string' },
        helper: { type: 'string' },
        keep: { type: 'boolean', default: false },
        insecure: { type: 'boolean', default: false },
        ui: { type: 'boolean', default: false },
        port: { type: 'string' },
        'no-open': { type: 'boolean', default: false },
        profiles: { type: 'string' },
        identity: { type: 'string', multiple: true },
        'allow-deferred': { type: 'boolean' },
        label: { type: 'string', multiple: true },
        labels: { type: 'string' },
        fact: { type: 'string', multiple: true },
        facts: { type: 'string' },
        extension: { type: 'string', multiple: true },
        extensions: { type: 'string' },
        help: { type: 'boolean', default: false },
      },
    }).values;
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}
