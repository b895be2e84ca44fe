// The `slipway helper test` command: a dry run of the helper that does not contact the node.

import type { Command } from 'commander';
import { Outcome } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import {
  type TestHelperRequest,
  TestHelperResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { exitCodes, SilentExitError, UsageError } from '../../command-error.ts';
import { withProvisioner } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { readText } from '../../files/read.ts';
import { printJson } from '../../presentation/json/print.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { helperLines } from './lines.ts';

interface Options extends ConnectionOptions {
  readonly input?: string;
  readonly json?: true;
}

/** In characters. Matches the provisioner's limit, which allows for large inventories. */
const maxInputLength = 4_000_000;

export function defineHelper(helper: Command, terminal: Terminal): void {
  const test = helper
    .command('test')
    .description("Dry-run the provisioner's helper without contacting or changing any node")
    .argument('[ID]', "use the helper input from this host's last run")
    .option('--input <FILE>', 'read the helper input from a JSON file ("-" for standard input)')
    .option('--json', 'print JSON')
    .addHelpText('after', '\nExit codes: 0 a run would succeed, be deferred or be refused, 1 it would fail.');
  addConnectionOptions(test, 'provisioner', '1m').action((identity: string | undefined, options: Options) =>
    testHelper(identity, options, terminal),
  );
}

async function testHelper(identity: string | undefined, options: Options, terminal: Terminal): Promise<void> {
  const request = await requestOf(identity, options.input, terminal);
  const response = await withProvisioner(options, terminal, ({ client, call }) =>
    call(client.testHelper, request),
  );
  if (options.json === true) {
    await printJson('slipway.provisioner.v1.TestHelperResponse', TestHelperResponse, response, terminal);
  } else {
    terminal.out(`${helperLines(response, viewOf(terminal)).join('\n')}\n`);
  }
  const { outcome } = response;
  if (outcome === Outcome.FAILED || outcome === Outcome.UPGRADE_FAILED)
    throw new SilentExitError(exitCodes.failed);
}

async function requestOf(
  identity: string | undefined,
  input: string | undefined,
  terminal: Terminal,
): Promise<TestHelperRequest> {
  if ((identity === undefined) === (input === undefined)) {
    throw new UsageError('pass either a host ID or --input FILE');
  }
  if (input === undefined) return { input: { $case: 'identity', value: identity ?? '' } };
  const value = await readText(input, 'the helper input', terminal, {
    maxLength: maxInputLength,
    strictEncoding: true,
  });
  return { input: { $case: 'inputJson', value } };
}
