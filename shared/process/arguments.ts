// Parses a service's command line: --config, --version and --help.

import { parseArgs } from 'node:util';
import { messageOf } from '../errors.ts';
import { productVersion } from '../telemetry/version.ts';

/** The action that a command line requests. */
export type Command =
  | { readonly kind: 'run'; readonly config: string | undefined }
  | { readonly kind: 'print'; readonly text: string }
  | { readonly kind: 'invalid'; readonly text: string };

/** Parses the arguments that follow the program name. */
export function parseCommand(service: string, args: readonly string[]): Command {
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
        config: { type: 'string' },
        help: { type: 'boolean', short: 'h' },
        version: { type: 'boolean' },
      },
    });
    if (values.help === true) return { kind: 'print', text: usage(service) };
    if (values.version === true) return { kind: 'print', text: `slipway ${service} ${productVersion()}` };
    if (values.config === '') return { kind: 'invalid', text: '--config needs the path of a file' };
    return { kind: 'run', config: values.config };
  } catch (error) {
    return { kind: 'invalid', text: messageOf(error) };
  }
}

function usage(service: string): string {
  return `Usage: slipway ${service} [--config FILE]

  --config FILE  YAML configuration file (default: SLIPWAY_CONFIG or /etc/slipway/${service}.yaml)
  --version      Print the version
  -h, --help     Show this help

Environment variables override the file. For example, SLIPWAY_TLS_MODE sets tls.mode.
Exit codes: 0 clean stop, 1 crash or failed start, 2 invalid configuration.`;
}
