// The `slipway status` command.

import type { Command } from 'commander';
import { FleetServiceService } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import {
  InspectionServiceService,
  ListNodeProblemsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/inspection.js';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.js';
import {
  ListRolloutsResponse,
  RolloutServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.js';
import {
  ListWebhooksResponse,
  WebhookServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/webhooks.js';
import { CommandError } from '../../command-error.js';
import { withProvisioner } from '../../connection/connect.js';
import { extra, extraTimeoutMs } from '../../connection/extra.js';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.js';
import { shownNames } from '../../presentation/describe/attention.js';
import { jsonDocument } from '../../presentation/json/print.js';
import { type Extra, needingAttention } from '../../presentation/status/extras.js';
import { statusLines } from '../../presentation/status/lines.js';
import { viewOf } from '../../presentation/text/view.js';
import type { Terminal } from '../../terminal.js';

export function defineStatus(command: Command, terminal: Terminal): void {
  command.option('--json', 'print JSON');
  addConnectionOptions(command, 'provisioner').action(
    async (options: ConnectionOptions & { json?: true }) => {
      const [status, webhooks, problems, rollouts, totals] = await withProvisioner(
        options,
        terminal,
        async ({ client, call }) => {
          const status = await call(client.getStatus, {});
          return Promise.all([
            status,
            extra(call(WebhookServiceService.listWebhooks, {}, extraTimeoutMs)),
            extra(call(InspectionServiceService.listNodeProblems, { limit: shownNames }, extraTimeoutMs)),
            extra(call(RolloutServiceService.listRollouts, {}, extraTimeoutMs).then(needingAttention)),
            options.json
              ? undefined
              : extra(call(FleetServiceService.getFleetTotals, { filter: undefined }, extraTimeoutMs)),
          ]);
        },
      );
      if (options.json === undefined)
        return terminal.out(
          `${statusLines(status, viewOf(terminal), { webhooks, problems, rollouts, totals }).join('\n')}\n`,
        );
      const { toDocument } = await import('../../presentation/json/document.js');
      const hooks = nonEmpty('webhooks', webhooks, terminal);
      const nodes = nonEmpty("nodes' problems", problems, terminal);
      const listed = nonEmpty('rollouts', rollouts, terminal);
      terminal.out(
        jsonDocument({
          ...toDocument('slipway.provisioner.v1.GetStatusResponse', GetStatusResponse, status),
          ...(hooks &&
            toDocument('slipway.provisioner.v1.ListWebhooksResponse', ListWebhooksResponse, hooks)),
          ...(nodes && {
            nodeProblems: toDocument(
              'slipway.provisioner.v1.ListNodeProblemsResponse',
              ListNodeProblemsResponse,
              nodes,
            ),
          }),
          ...(listed &&
            toDocument('slipway.provisioner.v1.ListRolloutsResponse', ListRolloutsResponse, listed)),
        }),
      );
    },
  );
}

/** Returns the response if one of its lists has an item. Warns if the call failed. */
function nonEmpty<T extends object>(name: string, response: Extra<T>, terminal: Terminal): T | undefined {
  if (response instanceof CommandError) {
    terminal.err(`warning: the ${name} are unknown: ${response.message}\n`);
    return undefined;
  }
  return Object.values(response ?? {}).some((list) => Array.isArray(list) && list.length > 0)
    ? response
    : undefined;
}
