// Parses the demo's command line.

import { parseArgs } from 'node:util';

export interface DemoOptions {
  /** From 1 to 20,000. */
  readonly nodes: number;
  /** The helper's command line, or undefined for the example helper. */
  readonly helper: string | undefined;
  /** Keep everything running after the last node is confirmed. */
  readonly keep: boolean;
  /** Disables TLS, tokens and keys. */
  readonly insecure: boolean;
}

/** The command line is invalid. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

export const usage = `usage: slipway demo [--nodes N] [--helper COMMAND] [--keep] [--insecure]
       npm run demo -- [the same flags]

Starts discovery, the provisioner and simulated nodes on loopback, and shows progress until every node is
confirmed. Uses TLS and tokens, with certificates and keys generated for this demo. Exits with 0 if every
node was confirmed, and with 1 otherwise.

  --nodes N           number of nodes, 1 to 20000 (default: 25)
  --helper COMMAND    helper to run, such as "python3 /path/to/helper.py" (default: the minimal example)
  --keep              keep the services running at the end, until Ctrl-C
  --insecure          disable TLS, tokens and keys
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
  const nodes = /^\d{1,5}$/.test(values.nodes) ? Number(values.nodes) : 0;
  if (nodes < 1 || nodes > 20_000) {
    throw new UsageError(`--nodes ${values.nodes}: expected a whole number from 1 to 20000`);
  }
  if (values.helper?.trim() === '') throw new UsageError('--helper: expected a command line');
  return { nodes, helper: values.helper, keep: values.keep, insecure: values.insecure };
}

function read(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        nodes: { type: 'string', default: '25' },
        helper: { type: 'string' },
        keep: { type: 'boolean', default: false },
        insecure: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    }).values;
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}
