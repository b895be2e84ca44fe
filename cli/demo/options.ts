// Parses the demo's command line.

import { parseArgs } from 'node:util';
import { messageOf } from '../../shared/errors.js';
import { parsePort } from '../ui/port.js';

export interface DemoOptions {
  /** From 1 to 20,000. */
  readonly nodes: number;
  /** The helper's command line, or undefined for the example helper. */
  readonly helper: string | undefined;
  /** Keep everything running after the last node is confirmed. */
  readonly keep: boolean;
  /** Disables TLS, tokens and keys. */
  readonly insecure: boolean;
  /** Set with `--ui`. */
  readonly ui?: DemoUi;
}

export interface DemoUi {
  /** 0 selects a free port. */
  readonly port: number;
  /** Opens a browser. */
  readonly open: boolean;
}

/** Returns true if the demo shows approvals and a rollout. They need node keys, and profiles would replace a helper. */
export function hasTour({ ui, insecure, helper }: DemoOptions): boolean {
  return ui !== undefined && !insecure && helper === undefined;
}

/** The command line is invalid. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

export const usage = `usage: slipway demo [--nodes N] [--helper COMMAND] [--keep] [--insecure] [--ui [--port N] [--no-open]]
       npm run demo -- [the same flags]

Starts discovery, the provisioner and simulated nodes on loopback, and shows progress until every node is
confirmed. Uses TLS, node keys and a token with one use for each node, all generated for this demo. Exits
with 0 if every node was confirmed, and with 1 otherwise.

  --nodes N           number of nodes, 1 to 20000 (default: 25, or 400 with --ui)
  --helper COMMAND    helper to run, such as "python3 /path/to/helper.py" (default: the minimal example)
  --keep              keep the services running at the end, until Ctrl-C
  --insecure          disable TLS, tokens and keys
  --ui                show the dashboard while nodes arrive, some of them unhealthy; exit with 0 at Ctrl-C.
                      Without --helper and --insecure, it also shows approvals, profiles and a rollout
  --port N            the dashboard's port (default: a free one)
  --no-open           do not open a browser
  --help              show this help
`;

/**
 * @param args the arguments after the program name
 * @returns undefined for `--help`
 * @throws UsageError
 */
export function parseDemoOptions(args: readonly string[]): DemoOptions | undefined {
  const values = read(args);
  if (values.help) return undefined;
  const { nodes: text = values.ui ? '400' : '25' } = values;
  const nodes = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (nodes < 1 || nodes > 20_000) {
    throw new UsageError(`--nodes ${text}: expected a whole number from 1 to 20000`);
  }
  if (values.helper?.trim() === '') throw new UsageError('--helper: expected a command line');
  return { nodes, helper: values.helper, keep: values.keep, insecure: values.insecure, ...uiOptions(values) };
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
        help: { type: 'boolean', default: false },
      },
    }).values;
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}
