// The `slipway nodes` and `slipway discover` commands, which call the discovery service.

import { type Command, Option } from 'commander';
import { pageSize, pagesOf } from '../../../client/pages.ts';
import { DiscoverResponse, ListNodesResponse } from '../../../shared/gen/slipway/discovery/v1/discovery.ts';
import { count } from '../../../shared/text.ts';
import { UsageError } from '../../command-error.ts';
import { withDiscovery } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { collectLabel } from '../../options/parsers.ts';
import { openList, printPages } from '../../presentation/json/list.ts';
import { printJson } from '../../presentation/json/print.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { listRefused } from './refused.ts';
import { nodeLines, nodeRow } from './rows.ts';

interface Options extends ConnectionOptions {
  readonly component?: string[];
  readonly label?: Readonly<Record<string, string>>;
  readonly refused?: true;
  readonly json?: true;
}

export function defineNodes(command: Command, terminal: Terminal): void {
  command
    .option('--component <NAME>', 'filter by component (repeatable)', collect)
    .option('--label <NAME=VALUE>', 'filter by label (repeatable)', collectLabel)
    .addOption(
      new Option('--refused', 'list the nodes that were refused in the last hour').conflicts([
        'component',
        'label',
      ]),
    )
    .option(
      '--provisioner <HOST:PORT>',
      'with --refused: the provisioner to ask (default: SLIPWAY_PROVISIONER)',
    )
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      "\n--refused covers all services. If you give only discovery's address, or the provisioner is unreachable, it covers\n" +
        'only that discovery service.',
    );
  addConnectionOptions(command, 'discovery').action((options: Options) =>
    options.refused === true ? listRefused(options, terminal) : listNodes(options, terminal),
  );
}

export function defineDiscover(command: Command, terminal: Terminal): void {
  command.option('--json', 'print JSON');
  addConnectionOptions(command, 'discovery').action(async (options: Options) => {
    const response = await withDiscovery(options, terminal, ({ client, call }) => call(client.discover, {}));
    if (options.json === true) {
      await printJson('slipway.discovery.v1.DiscoverResponse', DiscoverResponse, response, terminal);
    } else {
      const { sighted, probed } = response;
      terminal.out(`sighting ${count(sighted, 'node')}, probing ${count(probed, 'target')}\n`);
    }
  });
}

async function listNodes(options: Options, terminal: Terminal): Promise<void> {
  if (options.provisioner !== undefined)
    throw new UsageError('--provisioner needs --refused; nodes are listed by discovery');
  const filter = { components: options.component ?? [], labels: options.label ?? {} };
  await withDiscovery(options, terminal, async ({ client, call }) => {
    const pages = pagesOf((pageToken) => call(client.listNodes, { pageSize, pageToken, filter }));
    if (options.json === true) {
      const name = 'slipway.discovery.v1.ListNodesResponse';
      await printPages(pages, await openList(name, ListNodesResponse, 'nodes', terminal));
      return;
    }
    const view = viewOf(terminal);
    const rows: string[][] = [];
    for await (const { nodes } of pages) for (const node of nodes) rows.push(nodeRow(node, view));
    if (rows.length === 0) terminal.err('no nodes in provisioning mode\n');
    else terminal.out(`${nodeLines(rows, view).join('\n')}\n`);
  });
}

function collect(text: string, before: readonly string[] = []): string[] {
  return [...before, text];
}
