// The `slipway pause` and `slipway resume` commands.

import type { Command } from 'commander';
import {
  FleetServiceService,
  type ListNodeRecordsRequest,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  PauseResponse,
  type PauseStatus,
  ResumeResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { withProvisioner } from '../../connection/connect.ts';
import { isNodeName } from '../../connection/names.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { printJson } from '../../presentation/json/print.ts';
import { pauseLine } from '../../presentation/status/lines.ts';
import { plainText } from '../../presentation/text/style.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends ConnectionOptions {
  readonly json?: true;
}

const lookupTimeoutMs = 2000;

export function definePause(command: Command, terminal: Terminal): void {
  command
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nRuns that have started configuring their node finish. Other runs return to the front of the queue.\n' +
        'MESSAGE appears in slipway status and slipway why. The pause persists across provisioner restarts.\n' +
        'Pausing again keeps the first message.',
    );
  addConnectionOptions(command, 'provisioner').action((message: string | undefined, options: Options) =>
    withProvisioner(options, terminal, async ({ client, call }) => {
      const response = await call(client.pause, { message: message ?? '' });
      await printPause(response, message, options, terminal);
      // The lookup comes last, so that it cannot hold up the pause.
      const listNodeRecords = (request: ListNodeRecordsRequest) =>
        call(FleetServiceService.listNodeRecords, request, lookupTimeoutMs);
      if (await isNodeName({ listNodeRecords }, message ?? ''))
        terminal.err(
          `warning: ${message} is a node's name, but a pause stops the whole site.\n` +
            'To freeze one node, run "slipway resume", and give the node a profile with "defer".\n',
        );
    }),
  );
}

async function printPause(
  response: PauseResponse,
  message: string | undefined,
  { json }: Options,
  terminal: Terminal,
): Promise<void> {
  if (json) return await printJson('slipway.provisioner.v1.PauseResponse', PauseResponse, response, terminal);
  terminal.out(`paused: ${pauseText(response.pause, terminal)}\n`);
  if (message !== undefined && message !== response.pause?.message)
    terminal.err('already paused, so the message was not changed; resume and pause again to change it\n');
}

export function defineResume(command: Command, terminal: Terminal): void {
  command.option('--json', 'print JSON');
  addConnectionOptions(command, 'provisioner').action(
    async (message: string | undefined, options: Options) => {
      const response = await withProvisioner(options, terminal, ({ client, call }) =>
        call(client.resume, { message: message ?? '' }),
      );
      if (options.json === true) {
        await printJson('slipway.provisioner.v1.ResumeResponse', ResumeResponse, response, terminal);
      } else if (response.pause?.paused === true) {
        terminal.out(`resumed, but still paused: ${pauseText(response.pause, terminal)}\n`);
      } else {
        terminal.out('resumed\n');
      }
    },
  );
}

function pauseText(pause: PauseStatus | undefined, terminal: Terminal): string {
  return plainText(pauseLine(pause, viewOf(terminal)));
}
