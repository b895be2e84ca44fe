// The `slipway host` and `slipway why` commands, two views of the GetHost response.

import type { Command } from 'commander';
import { NodeHealth } from '../../../shared/gen/slipway/provisioner/v1/findings.ts';
import {
  GetDeliveryResponse,
  InspectionServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/inspection.ts';
import {
  GetHostResponse,
  type ProvisionerServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { RolloutServiceService } from '../../../shared/gen/slipway/provisioner/v1/rollouts.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { CommandError, exitCodes } from '../../command-error.ts';
import { listChanges } from '../../connection/changes.ts';
import { type Connection, withProvisioner } from '../../connection/connect.ts';
import { extra, extraTimeoutMs } from '../../connection/extra.ts';
import { suggestName } from '../../connection/names.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { planApiOf } from '../../connection/plan.ts';
import type { History } from '../../presentation/describe/attention.ts';
import { deliveryLines } from '../../presentation/hosts/delivery.ts';
import { hostDetails } from '../../presentation/hosts/details.ts';
import { whyLines } from '../../presentation/hosts/why.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { listed } from '../../presentation/status/extras.ts';
import { type View, viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends ConnectionOptions {
  readonly verbose?: true;
  readonly files?: true;
  readonly facts?: true;
  readonly json?: true;
}

export function defineHost(command: Command, terminal: Terminal): void {
  defineCommand(command, terminal, async (response, view) => hostDetails(response, view));
}

export function defineWhy(command: Command, terminal: Terminal): void {
  command
    .option('-v, --verbose', 'show every finding, and the states, waits, credentials and runs')
    .option('--files', 'also list the files that the node was sent')
    .option('--facts', 'also show the facts that the node has reported');
  defineCommand(command, terminal, async (response, view, provisioner) => {
    const hasFailed = response.record?.health === NodeHealth.FAILING;
    return whyLines(response, view, hasFailed ? await historyOf(provisioner) : {});
  });
}

/** The node's explanation stands without these lists, so their calls may fail. */
async function historyOf(provisioner: Connection<unknown>): Promise<History> {
  const [changes, rollouts] = await Promise.all([
    extra(listChanges(provisioner, extraTimeoutMs)),
    extra(provisioner.call(RolloutServiceService.listRollouts, {}, extraTimeoutMs)),
  ]);
  return { changes: listed(changes)?.changes, rollouts: listed(rollouts)?.rollouts };
}

function defineCommand(
  command: Command,
  terminal: Terminal,
  render: (response: GetHostResponse, view: View, provisioner: Connection<unknown>) => Promise<string[]>,
): void {
  command.option('--json', 'print JSON');
  addConnectionOptions(command, 'provisioner').action((identity: string, options: Options) =>
    withProvisioner(options, terminal, async (provisioner) => {
      const host = await getHost(provisioner, identity);
      const needsDelivery = options.files ?? options.facts;
      const delivery = needsDelivery
        ? await provisioner.call(InspectionServiceService.getDelivery, { identity })
        : undefined;
      if (options.json) return terminal.out(await documentOf(host, delivery));
      const view = viewOf(terminal);
      const account = options.verbose ? hostDetails(host, view) : await render(host, view, provisioner);
      const lines = [...account, ...(delivery ? deliveryLines(delivery, options, view) : [])];
      terminal.out(`${lines.join('\n')}\n`);
    }),
  );
}

/** If the name is unknown, the error starts with the full names that it may stand for. */
async function getHost(
  provisioner: Connection<ProvisionerServiceService>,
  identity: string,
): Promise<GetHostResponse> {
  try {
    return await provisioner.call(provisioner.client.getHost, { identity });
  } catch (error) {
    if (!(error instanceof CommandError) || error.exitCode !== exitCodes.notFound) throw error;
    const suggestion = await suggestName(planApiOf(provisioner), identity);
    if (suggestion === '') throw error;
    const message = `no node is named ${printable(identity)}${suggestion}\n${error.message}`;
    throw new CommandError(message, { exitCode: error.exitCode, cause: error });
  }
}

async function documentOf(host: GetHostResponse, delivery: GetDeliveryResponse | undefined): Promise<string> {
  const { toDocument } = await import('../../presentation/json/document.ts');
  return jsonDocument({
    ...toDocument('slipway.provisioner.v1.GetHostResponse', GetHostResponse, host),
    ...(delivery && toDocument('slipway.provisioner.v1.GetDeliveryResponse', GetDeliveryResponse, delivery)),
  });
}
