// The `slipway status` command.

import type { Command } from 'commander';
import { needsOperator } from '../../../shared/attention/change-causes.ts';
import {
  FleetServiceService,
  GetFleetHealthResponse,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { IdentityServiceService } from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import {
  InspectionServiceService,
  ListNodeProblemsResponse,
} from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import {
  GetStatusResponse,
  type ProvisionerServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import {
  ListRolloutsResponse,
  RolloutServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import {
  ListWebhooksResponse,
  WebhookServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { CommandError } from '../../command-error.ts';
import { listChanges } from '../../connection/changes.ts';
import { type Connection, withProvisioner } from '../../connection/connect.ts';
import { extra, extraTimeoutMs } from '../../connection/extra.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { type Extra, listed } from '../../presentation/status/extras.ts';
import { type StatusExtras, statusLines } from '../../presentation/status/lines.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends ConnectionOptions {
  readonly verbose?: true;
  readonly json?: true;
}

type Provisioner = Connection<ProvisionerServiceService>;

const namesPerProblem = 3;

export function defineStatus(command: Command, terminal: Terminal): void {
  command
    .option('-v, --verbose', 'also show every finding, the queue, the rates and the services')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nRates cover the last minute, and counts cover the time since the provisioner started.',
    );
  addConnectionOptions(command, 'provisioner').action((options: Options) =>
    withProvisioner(options, terminal, async (provisioner) => {
      const status = await provisioner.call(provisioner.client.getStatus, {});
      if (options.json) return await printDocument(provisioner, status, terminal);
      const lines = statusLines(
        status,
        viewOf(terminal),
        await extrasOf(provisioner, options),
        options.verbose,
      );
      terminal.out(`${lines.join('\n')}\n`);
    }),
  );
}

async function extrasOf(
  { call }: Provisioner,
  { verbose, json }: Pick<Options, 'verbose' | 'json'>,
): Promise<StatusExtras> {
  const everyNode = { filter: undefined };
  const [webhooks, health, pending, rollouts, changes, totals] = await Promise.all([
    extra(call(WebhookServiceService.listWebhooks, {}, extraTimeoutMs)),
    extra(call(FleetServiceService.getFleetHealth, everyNode)),
    extra(call(IdentityServiceService.listPendingMachines, {}, extraTimeoutMs)),
    extra(call(RolloutServiceService.listRollouts, {}, extraTimeoutMs)),
    json ? undefined : extra(listChanges({ call }, extraTimeoutMs)),
    verbose ? extra(call(FleetServiceService.getFleetTotals, everyNode, extraTimeoutMs)) : undefined,
  ]);
  return { webhooks, health, pending, rollouts, changes, totals };
}

async function printDocument(
  provisioner: Provisioner,
  status: GetStatusResponse,
  terminal: Terminal,
): Promise<void> {
  const [extras, problems] = await Promise.all([
    extrasOf(provisioner, { json: true }),
    extra(
      provisioner.call(InspectionServiceService.listNodeProblems, { limit: namesPerProblem }, extraTimeoutMs),
    ),
  ]);
  const { toDocument } = await import('../../presentation/json/document.ts');
  const openRollouts = listed(extras.rollouts)?.rollouts.filter(
    (each) => needsOperator(each) || each.catchUpUntil,
  );
  const hooks = nonEmpty('webhooks', extras.webhooks, terminal);
  const nodes = nonEmpty("nodes' problems", problems, terminal);
  const health = nonEmpty("nodes' findings", extras.health, terminal);
  const rollouts = nonEmpty(
    'rollouts',
    openRollouts ? { rollouts: openRollouts } : extras.rollouts,
    terminal,
  );
  terminal.out(
    jsonDocument({
      ...toDocument('slipway.provisioner.v1.GetStatusResponse', GetStatusResponse, status),
      ...(hooks && toDocument('slipway.provisioner.v1.ListWebhooksResponse', ListWebhooksResponse, hooks)),
      ...(nodes && {
        nodeProblems: toDocument(
          'slipway.provisioner.v1.ListNodeProblemsResponse',
          ListNodeProblemsResponse,
          nodes,
        ),
      }),
      ...(health && {
        health: toDocument('slipway.provisioner.v1.GetFleetHealthResponse', GetFleetHealthResponse, health),
      }),
      ...(rollouts &&
        toDocument('slipway.provisioner.v1.ListRolloutsResponse', ListRolloutsResponse, rollouts)),
    }),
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
