// The `slipway webhooks` commands.

import type { Command } from 'commander';
import {
  ListWebhooksResponse,
  SkipWebhookEventResponse,
  TestWebhookResponse,
} from '../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError } from '../../command-error.ts';
import { withWebhooks } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { printJson } from '../../presentation/json/print.ts';
import { formatWireDuration } from '../../presentation/text/time.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { skipLine, webhookLines } from './lines.ts';

type Options = ConnectionOptions & { readonly json?: true };

/** Longer than the longest `timeout` of a webhook. */
const deliveryTimeout = '90s';

export function defineWebhooks(command: Command, terminal: Terminal): void {
  const define = (subcommand: Command, description: string, timeout?: string) =>
    addConnectionOptions(
      subcommand.description(description).option('--json', 'print JSON'),
      'provisioner',
      timeout,
    );
  define(
    command.command('list', { isDefault: true }),
    "Show each webhook's lag and last error (the default)",
  ).action((options: Options) => list(options, terminal));
  define(command.command('test <NAME>'), 'Send a sample event to a webhook', deliveryTimeout)
    .addHelpText('after', '\nExits with 1 if the receiver does not accept the event.')
    .action((name: string, options: Options) => test(name, options, terminal));
  define(
    command.command('skip <NAME>'),
    'Pass over an event that the receiver keeps rejecting',
    deliveryTimeout,
  ).action((name: string, options: Options) => skip(name, options, terminal));
}

async function list(options: Options, terminal: Terminal): Promise<void> {
  const response = await withWebhooks(options, terminal, ({ client, call }) => call(client.listWebhooks, {}));
  if (options.json === true) {
    await printJson('slipway.provisioner.v1.ListWebhooksResponse', ListWebhooksResponse, response, terminal);
  } else if (response.webhooks.length === 0) {
    terminal.err('no webhooks are configured\n');
  } else {
    terminal.out(`${webhookLines(response.webhooks, viewOf(terminal)).join('\n')}\n`);
  }
}

async function test(name: string, options: Options, terminal: Terminal): Promise<void> {
  const response = await withWebhooks(options, terminal, ({ client, call }) =>
    call(client.testWebhook, { name }),
  );
  const { delivered, status, duration, error } = response;
  if (options.json === true) {
    await printJson('slipway.provisioner.v1.TestWebhookResponse', TestWebhookResponse, response, terminal);
  } else if (delivered) {
    terminal.out(`Webhook ${name} accepted the sample: HTTP ${status} in ${formatWireDuration(duration)}.\n`);
  }
  if (!delivered) throw new CommandError(`webhook ${name} did not accept the sample: ${printable(error)}`);
}

async function skip(name: string, options: Options, terminal: Terminal): Promise<void> {
  const response = await withWebhooks(options, terminal, ({ client, call }) =>
    call(client.skipWebhookEvent, { name }),
  );
  if (options.json === true) {
    const type = 'slipway.provisioner.v1.SkipWebhookEventResponse';
    await printJson(type, SkipWebhookEventResponse, response, terminal);
  } else {
    terminal.out(`${skipLine(name, response)}\n`);
  }
}
