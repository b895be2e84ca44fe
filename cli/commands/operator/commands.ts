// The `slipway operator` commands, which give people access to a site and withdraw it.

import { type Command, Option } from 'commander';
import { addConnectionOptions } from '../../connection/options.ts';
import { wholeNumberParser } from '../../options/parsers.ts';
import { siteOption } from '../../site/find.ts';
import type { Terminal } from '../../terminal.ts';
import { type AddOptions, addOperator } from './add.ts';
import { type ListOptions, listOperators } from './list.ts';
import { type RevokeOptions, revokeOperator } from './revoke.ts';

/** The days of validity of a certificate from `operator add`. @limit commands Exit code 2. */
const maxDays = 3_650;

const listHelp = `
The JSON has "operators", each with "name", "role", "expiresAt", "state",
"keyHash", "revokedBy", "revokedAt" and "lastUsedAt", and "liveTokens", each
with "fingerprint", "issuedBy" and "expiresAt". Unknown values are left out.`;

export function defineOperator(operator: Command, terminal: Terminal): void {
  const command = (signature: string, description: string) =>
    operator.command(signature).description(description).addOption(siteOption());
  command('add <NAME>', 'Issue a certificate, and write one file for "slipway context import", or PEM files')
    .addOption(new Option('--context <NAME>', 'use the site that saved this context').conflicts('site'))
    .option('--viewer', 'give read-only access (the default for a name that has been a viewer)')
    .addOption(
      new Option(
        '--operator',
        'give the operator role to a name that has been a viewer or an admin',
      ).conflicts('viewer'),
    )
    .addOption(
      new Option(
        '--admin',
        'also allow publishing, tokens and hook output, which give root on managed nodes',
      ).conflicts(['viewer', 'operator']),
    )
    .option('--output <FILE>', 'the file to write (default: NAME.slipway.json, or none with --pem)')
    .option('--pem <DIR>', 'write ca.pem, cert.pem and key.pem into DIR, for any gRPC client')
    .option('--days <N>', "validity, limited by the CA's", wholeNumberParser(1, maxDays), 365)
    .option('--key <FILE>', "the site CA's key, if it is not in the site")
    .option(
      '--provisioner <HOST:PORT>',
      "addresses for the holder, separated by commas (default: the site's host)",
    )
    .option('--discovery <HOST:PORT>', "address for the holder (default: the provisioner's host)")
    .action((name: string, options: AddOptions) => addOperator(name, options, terminal));
  addConnectionOptions(
    command('list', 'List the certificates of admins, operators and viewers, and their live tokens'),
    'provisioner',
  )
    .option('--json', 'print JSON')
    .addHelpText('after', listHelp)
    .action((options: ListOptions) => listOperators(options, terminal));
  addConnectionOptions(
    command('revoke', 'Permanently revoke an admin, an operator or a viewer'),
    'provisioner',
  )
    .argument('<WHO>', 'a name, for all its certificates; a certificate or access file; or a key hash')
    .option('-y, --yes', 'do not ask before revoking an admin, an unknown key or the certificate in use')
    .action((who: string, options: RevokeOptions) => revokeOperator(who, options, terminal));
}
