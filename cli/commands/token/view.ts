// The `slipway token view` command, which prints a token's claims without verifying them.

import type { Command } from 'commander';
import { type DecodedToken, decodeToken } from '../../../shared/trust/compact-token.ts';
import { readText } from '../../files/read.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import type { Terminal } from '../../terminal.ts';
import { describeToken } from './describe.ts';

export function addViewCommand(token: Command, terminal: Terminal): void {
  token
    .command('view')
    .description('Print a token\'s claims without verifying it (see "slipway token verify")')
    .argument('<FILE>', 'token file ("-" for standard input)')
    .option('--json', 'print the claims as JSON')
    .option('--show-secrets', 'do not mask secrets and passwords')
    .action(async (file: string, options: Options) => {
      const opened = decodeToken(await readText(file, 'the token', terminal));
      const shown = options.showSecrets === true ? opened : masked(opened);
      terminal.out(
        options.json === true
          ? jsonDocument(Object.fromEntries(shown.claims))
          : describeToken(shown, terminal.now()),
      );
    });
}

interface Options {
  readonly json?: true;
  readonly showSecrets?: true;
}

/** Claims that hold the provisioning secret and the broker password. */
const secrets: readonly string[] = ['cht', 'chpwd'];

function masked(token: DecodedToken): DecodedToken {
  const claims = [...token.claims].map(([name, value]) =>
    secrets.includes(name) && value !== '' ? ([name, '[secret]'] as const) : ([name, value] as const),
  );
  return { ...token, claims: new Map(claims) };
}
