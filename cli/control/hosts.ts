// The `slipway provision`, `reprovision` and `release` commands.

import type { Command } from 'commander';
import {
  ProvisionHostResponse,
  ReleaseHostResponse,
  ReprovisionHostResponse,
} from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import { withProvisioner } from '../connection/connect.js';
import { addConnectionOptions, type ConnectionOptions } from '../connection/options.js';
import { printJson } from '../json/print.js';
import type { Terminal } from '../terminal.js';
import { provisionLine, releaseLine, reprovisionLine } from './lines.js';

interface Options extends ConnectionOptions {
  readonly json?: true;
  readonly address?: string;
  readonly force?: true;
}

/** Longer than the default, because these calls may contact the node or wait for a run to end. */
const timeout = '1m';

const addressHelp = "address of the node's agent; required if the provisioner does not know it";

export function defineProvision(command: Command, terminal: Terminal): void {
  command
    .option('--address <HOST:PORT>', addressHelp)
    .option('--force', 'override a fence set by a provisioner whose clock was far ahead (FENCE_AHEAD)')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nEnds any hold or backoff, and exits once the host is queued or running.\n' +
        'To see the result, run: slipway events --follow --host ID',
    );
  addConnectionOptions(command, 'provisioner', timeout).action(async (identity: string, options: Options) => {
    const { address = '', force = false } = options;
    const response = await withProvisioner(options, terminal, ({ client, call }) =>
      call(client.provisionHost, { identity, address, force }),
    );
    if (options.json === true) {
      await printJson(
        'slipway.provisioner.v1.ProvisionHostResponse',
        ProvisionHostResponse,
        response,
        terminal,
      );
    } else {
      terminal.out(`${provisionLine(identity, response)}\n`);
    }
  });
}

export function defineReprovision(command: Command, terminal: Terminal): void {
  command.option('--address <HOST:PORT>', addressHelp).option('--json', 'print JSON');
  addConnectionOptions(command, 'provisioner', timeout).action(async (identity: string, options: Options) => {
    const response = await withProvisioner(options, terminal, ({ client, call }) =>
      call(client.reprovisionHost, { identity, address: options.address ?? '' }),
    );
    if (options.json === true) {
      await printJson(
        'slipway.provisioner.v1.ReprovisionHostResponse',
        ReprovisionHostResponse,
        response,
        terminal,
      );
    } else {
      terminal.out(`${reprovisionLine(identity, response)}\n`);
    }
  });
}

export function defineRelease(command: Command, terminal: Terminal): void {
  command
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      "\nCancels the host's active run. A run that has started configuring the node finishes first.",
    );
  addConnectionOptions(command, 'provisioner', timeout).action(async (identity: string, options: Options) => {
    const response = await withProvisioner(options, terminal, ({ client, call }) =>
      call(client.releaseHost, { identity }),
    );
    if (options.json === true) {
      await printJson('slipway.provisioner.v1.ReleaseHostResponse', ReleaseHostResponse, response, terminal);
    } else {
      terminal.out(`${releaseLine(identity, response)}\n`);
    }
  });
}
