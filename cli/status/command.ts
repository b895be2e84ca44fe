// The `slipway status` command.

import type { Command } from 'commander';
import { FleetServiceService } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { GetStatusResponse } from '../../shared/gen/slipway/provisioner/v1/provisioner.js';
import {
  ListWebhooksResponse,
  WebhookServiceService,
} from '../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { CommandError } from '../command-error.js';
import { withProvisioner } from '../connection/connect.js';
import { addConnectionOptions, type ConnectionOptions } from '../connection/options.js';
import { jsonDocument } from '../json/print.js';
import type { Terminal } from '../terminal.js';
import { viewOf } from '../text/view.js';
import { extra, extraTimeoutMs } from './extras.js';
import { statusLines } from './lines.js';

export function defineStatus(command: Command, terminal: Terminal): void {
  command.option('--json', 'print JSON');
  addConnectionOptions(command, 'provisioner').action(
    async (options: ConnectionOptions & { json?: true }) => {
      const [status, webhooks, totals] = await withProvisioner(
        options,
        terminal,
        async ({ client, call }) => {
          const status = await call(client.getStatus, {});
          return Promise.all([
            status,
            extra(call(WebhookServiceService.listWebhooks, {}, extraTimeoutMs)),
            options.json
              ? undefined
              : extra(call(FleetServiceService.getFleetTotals, { filter: undefined }, extraTimeoutMs)),
          ]);
        },
      );
      if (options.json === undefined)
        return terminal.out(`${statusLines(status, viewOf(terminal), { webhooks, totals }).join('\n')}\n`);
      const { toDocument } = await import('../json/document.js');
      if (webhooks instanceof CommandError)
        terminal.err(`warning: the webhooks are unknown: ${webhooks.message}\n`);
      const hasWebhooks =
        !(webhooks instanceof CommandError) && webhooks !== undefined && webhooks.webhooks.length > 0;
      terminal.out(
        jsonDocument({
          ...toDocument('slipway.provisioner.v1.GetStatusResponse', GetStatusResponse, status),
          ...(hasWebhooks &&
            toDocument('slipway.provisioner.v1.ListWebhooksResponse', ListWebhooksResponse, webhooks)),
        }),
      );
    },
  );
}
