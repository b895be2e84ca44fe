// The `slipway hosts` command.

import type { Command } from 'commander';
import { pageSize, pagesOf } from '../../../client/pages.ts';
import { HostState } from '../../../shared/gen/slipway/provisioner/v1/host.ts';
import { ListHostsResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { withProvisioner } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { enumListParser } from '../../options/enum-option.ts';
import { hostLines, hostRow } from '../../presentation/hosts/rows.ts';
import { openList, printPages } from '../../presentation/json/list.ts';
import type { StyledText } from '../../presentation/text/style.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

interface Options extends ConnectionOptions {
  readonly state?: HostState[];
  readonly prefix?: string;
  readonly json?: true;
}

export function defineHosts(command: Command, terminal: Terminal): void {
  command
    .option(
      '--state <STATE,…>',
      'filter by state: queued, running, held, backing-off',
      enumListParser(HostState),
    )
    .option('--prefix <TEXT>', 'filter by identity prefix')
    .option('--json', 'print JSON');
  addConnectionOptions(command, 'provisioner').action((options: Options) => listHosts(options, terminal));
}

async function listHosts(options: Options, terminal: Terminal): Promise<void> {
  const wanted = { states: options.state ?? [], identityPrefix: options.prefix ?? '' };
  await withProvisioner(options, terminal, async ({ client, call }) => {
    const pages = pagesOf((pageToken) => call(client.listHosts, { pageSize, pageToken, ...wanted }));
    if (options.json === true) {
      const name = 'slipway.provisioner.v1.ListHostsResponse';
      await printPages(pages, await openList(name, ListHostsResponse, 'hosts', terminal));
      return;
    }
    const view = viewOf(terminal);
    const rows: StyledText[][] = [];
    for await (const { hosts } of pages) for (const host of hosts) rows.push(hostRow(host, view));
    if (rows.length === 0) terminal.err('no hosts\n');
    else terminal.out(`${hostLines(rows, view).join('\n')}\n`);
  });
}
