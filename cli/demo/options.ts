// Defines the demo's flags, for both `slipway demo` and `npm run demo`.

import type { Command } from 'commander';
import type { NodeOptions } from '../options/node-values.ts';
import { collectLabel, wholeNumberParser } from '../options/parsers.ts';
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

interface DemoFlags extends NodeOptions {
  readonly nodes?: number;
  readonly helper?: string;
  readonly keep?: boolean;
  readonly insecure?: boolean;
  readonly ui?: boolean;
  readonly port?: number;
  readonly open: boolean;
  readonly profiles?: string;
  readonly identity?: readonly string[];
  readonly allowDeferred?: boolean;
}

const help = `
Starts discovery, the provisioner and simulated nodes on loopback, and shows progress until every node is
confirmed. It then shows one node's steps and what that node received. Uses TLS, node keys, profiles and a
token with one use for each node, all generated for this demo. Exits with 0 if every node was confirmed, and
with 1 otherwise. In a checkout, "npm run demo --" takes the same flags.

With --ui, it prints how to run "slipway" against its site. Some nodes are unhealthy, and it exits with 0 at
Ctrl-C. Without --helper and --insecure, the dashboard also shows approvals, a change that fails and is
undone, and one that succeeds.

With --profiles, it rehearses your own profiles on managed mock nodes, with placeholders for the secrets, and
shows what each node received. It runs no hook, contacts no address in the profiles, and writes only to a
temporary directory. Also with --ui, it exits with 1 unless every node was confirmed.`;

const rehearsalHeading = 'With --profiles:';

/** The reason why each flag cannot be combined with --profiles. */
const profilesConflicts = {
  nodes: 'which starts a node for each row of the data file, or for each --identity',
  helper: 'which runs no helper',
  insecure: 'because secrets and managed nodes need TLS and node keys',
} as const;

/** Adds the flags and the help. {@link readDemoOptions} returns their values. */
export function addDemoOptions(command: Command): Command {
  command
    .option(
      '--nodes <N>',
      'number of nodes, 1 to 20000 (default: 25, or 400 with --ui)',
      wholeNumberParser(1, 20_000),
    )
    .option(
      '--helper <COMMAND>',
      'helper to run instead of the profiles, such as "python3 /path/to/helper.py"',
    )
    .option('--keep', 'keep the services running at the end, until Ctrl-C')
    .option('--insecure', 'disable TLS, tokens and keys; the default helper is then the minimal example')
    .option('--ui', 'show the dashboard while nodes arrive')
    .option('--port <N>', "the dashboard's port (default: a free one)", wholeNumberParser(0, 65_535))
    .option('--no-open', 'do not open a browser')
    .option('--profiles <PATH>', 'rehearse a profiles file, or the directory that has profiles.yaml')
    .optionsGroup(rehearsalHeading)
    .option(
      '--identity <NAME>',
      'start this node; repeatable, up to 1000 (default: one for each row of the data file)',
      (name: string, before: readonly string[] = []) => [...before, name],
    )
    .option('--allow-deferred', 'also accept a node that its profile defers, such as a frozen one');
  for (const [name, what] of Object.entries({ label: 'label', fact: 'fact', extension: 'token extension' })) {
    command
      .option(`--${name} <NAME=VALUE>`, `give every node a ${what} (repeatable)`, collectLabel)
      .option(
        `--${name}s <FILE>`,
        `read ${what}s from a JSON object, or from its file ("-" for standard input)`,
      );
  }
  return command.addHelpText('after', help);
}

/** Returns the options of a parsed command. Reports an invalid combination of flags with `command.error`. */
export function readDemoOptions(command: Command): DemoOptions {
  const problem = usageProblem(command);
  if (problem !== undefined) command.error(`error: ${problem}`);
  const { nodes, helper, keep, insecure, ui, port, open, profiles, identity, allowDeferred, ...nodeValues } =
    command.opts<DemoFlags>();
  const rehearsal = { ...nodeValues, identities: identity ?? [], allowsDeferred: allowDeferred === true };
  return {
    nodes: nodes ?? (ui ? 400 : 25),
    helper,
    keep: keep === true,
    insecure: insecure === true,
    ...(ui && { ui: { port: port ?? 0, open } }),
    ...(profiles !== undefined && { rehearsal: { ...rehearsal, profiles } }),
  };
}

function usageProblem(command: Command): string | undefined {
  const { helper, ui, port, open, profiles } = command.opts<DemoFlags>();
  const isGiven = (name: string) => command.getOptionValueSource(name) === 'cli';
  if (helper?.trim() === '') return '--helper: expected a command line';
  if (!ui && (port !== undefined || !open)) return '--port and --no-open need --ui';
  if (profiles === '') return '--profiles: expected a profiles file or its directory';
  if (profiles === undefined) {
    const rehearsalFlags = command.options.filter((option) => option.helpGroupHeading === rehearsalHeading);
    const given = rehearsalFlags.find((option) => isGiven(option.attributeName()));
    return given === undefined ? undefined : `${given.long} needs --profiles`;
  }
  for (const [name, reason] of Object.entries(profilesConflicts))
    if (isGiven(name)) return `--${name} cannot be combined with --profiles, ${reason}`;
  return undefined;
}
