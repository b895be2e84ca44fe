// Defines the `slipway identity` commands.

import { type Command, Option } from 'commander';
import { yesOption } from '../../confirm.ts';
import { addConnectionOptions } from '../../connection/options.ts';
import { validateGlob } from '../../options/node-filter.ts';
import { parseTimeout } from '../../options/parsers.ts';
import type { Terminal } from '../../terminal.ts';
import { approve } from './approve.ts';
import { allowRebind, forget, retire } from './change.ts';
import { list, pending } from './list.ts';
import { open } from './open.ts';

const approveHelp = `
Compare each fingerprint with the one that "slipway agent status" shows on the machine: any machine can appear as
pending. A name alone is enough only if it is free, and the one machine that claims it has shown a valid token.`;

const openHelp = `
It asks before it opens a store, and changes nothing if the store is open. After a restore or a failover, it first prints
what differs between the nodes and the store, and what to do. Run it again to see what remains.`;

const changeJsonHelp =
  'print "results", each with "identity" and either "response" or "error"; an error does not stop the other names';

/** Forgetting waits for the node's run to end. */
const changeTimeout = '90s';

export function defineIdentity(identity: Command, terminal: Terminal): void {
  const define = (signature: string, description: string, timeout?: string) => {
    const command = identity.command(signature, { isDefault: signature === 'list' }).description(description);
    const json = timeout === changeTimeout ? changeJsonHelp : 'print JSON';
    return addConnectionOptions(command.option('--json', json), 'provisioner', timeout).optionsGroup(
      'Options:',
    );
  };
  const match = () =>
    new Option('--match <GLOB>', 'select the names that match, such as "web*.example.net"').argParser(
      validateGlob,
    );
  const token = () =>
    new Option('--token <TOKEN>', 'select the nodes that a token enrolled: its file or its fingerprint');

  define('list', 'List the bound and the retired names (the default)')
    .addOption(match())
    .addOption(token())
    .addOption(
      new Option('--unbound', 'list the confirmed nodes that have no binding instead').conflicts('token'),
    )
    .action((options) => list(options, terminal));
  define('pending', 'List the machines that wait for approval').action((options) =>
    pending(options, terminal),
  );
  define(
    'approve [NAME...]',
    "Bind names to machines' node keys; each NAME may be followed by its FINGERPRINT",
    changeTimeout,
  )
    .usage('[options] NAME [FINGERPRINT]...')
    .addOption(
      new Option('--all', 'select every pending machine that needs no fingerprint').conflicts('match'),
    )
    .addOption(match())
    .addOption(yesOption())
    .addHelpText('after', approveHelp)
    .action((words: string[], options) => approve(words, options, terminal));
  define(
    'retire [NAME...]',
    'Refuse every machine under these names, and leave them out of rolling operations',
    changeTimeout,
  )
    .addOption(token())
    .addOption(yesOption())
    .action((names: string[], options) => retire(names, options, terminal));
  define(
    'forget <NAME...>',
    'Delete bindings, retirements and records, so that any machine with a token can take the names',
    changeTimeout,
  ).action((names: string[], options) => forget(names, options, terminal));
  define(
    'allow-rebind <NAME...>',
    'Let one new key with a valid token replace the bound one, for a planned reinstallation',
    changeTimeout,
  )
    .option('--for <DURATION>', 'length of the window, at most 30d; 0 closes it (default: 1h)', parseWindow)
    .action((names: string[], options) => allowRebind(names, options, terminal));
  define('open', 'Let new nodes enrol, on a new site or after a restore or a failover')
    .option('-y, --yes', 'open a closed store without asking, even a lost or restored one')
    .option('--wait', 'wait up to two minutes for a provisioner that is still starting')
    .option('--keep-revision', 'the restored profiles are the latest, so do not advise "slipway apply"')
    .addHelpText('after', openHelp)
    .action((options) => open(options, terminal));
}

function parseWindow(text: string): number {
  return /^0[smhd]?$/.test(text) ? 0 : parseTimeout(text);
}
