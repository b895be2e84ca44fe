// The `slipway provision`, `reprovision`, `restart`, `shutdown`, `update` and `release` commands.

import type { Command } from 'commander';
import {
  FleetServiceService,
  type ListNodeRecordsRequest,
  RestartNodeResponse,
  ShutdownNodeResponse,
} from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import {
  ProvisionHostResponse,
  ReleaseHostResponse,
  ReprovisionHostResponse,
} from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { defaultPorts, tryNormaliseAddress } from '../../../shared/net/typed-address.ts';
import { UsageError } from '../../command-error.ts';
import { confirm, consentSource } from '../../confirm.ts';
import { type Connection, withFleet, withProvisioner } from '../../connection/connect.ts';
import { extraTimeoutMs } from '../../connection/extra.ts';
import { isFrozen } from '../../connection/names.ts';
import { warnAboutObstacle } from '../../connection/obstacle.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { fetchSiteLabel } from '../../connection/site-label.ts';
import { parseSecretName } from '../../options/parsers.ts';
import type { OperationName } from '../../presentation/describe/rollouts.ts';
import {
  provisionLine,
  releaseLine,
  reprovisionLine,
  reprovisionNote,
  stopLine,
} from '../../presentation/hosts/control.ts';
import { printJson } from '../../presentation/json/print.ts';
import { forceWarning } from '../../rollout/service-findings.ts';
import {
  addRolloutOptions,
  addUpdateOptions,
  hasRolloutFlags,
  type RolloutFlags,
  runRollout,
} from '../../rollout/start.ts';
import { type Terminal, warnOnce } from '../../terminal.ts';

interface Options extends ConnectionOptions {
  readonly json?: true;
}

/** Longer than the default, because these calls may contact the node or wait for a run to end. */
const timeout = '1m';

const addressHelp = "address of the node's agent; required if the provisioner does not know it";

export function defineProvision(command: Command, terminal: Terminal, args: readonly string[]): void {
  command
    .option('--force', 'override a fence set by a provisioner whose clock was far ahead (FENCE_AHEAD)')
    .addHelpText(
      'after',
      '\nWith an ID, ends any hold or backoff, and exits once the host is queued or running.\n' +
        'To see the result, run: slipway events --follow --host ID',
    );
  defineOperation('provision', command, terminal, args, async (identity, options) => {
    const { address = '', force = false } = options;
    const response = await withProvisioner(options, terminal, async (connection) => {
      const accepted = await connection.call(connection.client.provisionHost, { identity, address, force });
      await warnAboutObstacle(connection, terminal);
      return accepted;
    });
    if (options.json === undefined) return terminal.out(`${provisionLine(identity, response)}\n`);
    await printJson(
      'slipway.provisioner.v1.ProvisionHostResponse',
      ProvisionHostResponse,
      response,
      terminal,
    );
  });
}

export function defineReprovision(command: Command, terminal: Terminal, args: readonly string[]): void {
  command.option('--force', 'clear the findings about services that you have repaired by hand');
  command.hook('preAction', () => {
    if (command.opts<RolloutFlags>().force) warnOnce(terminal, forceWarning);
  });
  defineOperation('reprovision', command, terminal, args, async (identity, options) => {
    const response = await withProvisioner(options, terminal, async (connection) => {
      await askIfFrozen(connection, identity, terminal);
      const accepted = await connection.call(connection.client.reprovisionHost, {
        identity,
        address: options.address ?? '',
        force: options.force,
      });
      await warnAboutObstacle(connection, terminal);
      return accepted;
    });
    // A script has already chosen its command, so the note would only fill its log.
    if (consentSource(terminal) === 'TERMINAL') terminal.err(reprovisionNote);
    if (options.json === undefined) return terminal.out(`${reprovisionLine(identity, response)}\n`);
    await printJson(
      'slipway.provisioner.v1.ReprovisionHostResponse',
      ReprovisionHostResponse,
      response,
      terminal,
    );
  });
}

async function askIfFrozen(
  connection: Connection<unknown>,
  identity: string,
  terminal: Terminal,
): Promise<void> {
  const listNodeRecords = (request: ListNodeRecordsRequest) =>
    connection.call(FleetServiceService.listNodeRecords, request, extraTimeoutMs);
  if (!(await isFrozen({ listNodeRecords }, identity))) return;
  terminal.err(
    `warning: ${identity} is frozen. It will stay in provisioning mode,\nwithout renewals, until the freeze ends.\n`,
  );
  const action = `reprovision ${identity}`;
  await confirm(async () => ({ action, site: await fetchSiteLabel(connection) }), terminal);
}

export function defineRestart(command: Command, terminal: Terminal, args: readonly string[]): void {
  defineOperation('restart', command, terminal, args, async (identity, options) => {
    const response = await withFleet(options, terminal, ({ client, call }) =>
      call(client.restartNode, { identity, address: options.address ?? '' }),
    );
    if (options.json === undefined) return terminal.out(`${stopLine(identity, response)}\n`);
    await printJson('slipway.provisioner.v1.RestartNodeResponse', RestartNodeResponse, response, terminal);
  });
}

export function defineShutdown(command: Command, terminal: Terminal, args: readonly string[]): void {
  command.addHelpText('after', '\nSlipway cannot start an agent that it has shut down.');
  defineOperation('shutdown', command, terminal, args, async (identity, options) => {
    const response = await withFleet(options, terminal, ({ client, call }) =>
      call(client.shutdownNode, { identity, address: options.address ?? '' }),
    );
    if (options.json === undefined) return terminal.out(`${stopLine(identity, response)}\n`);
    await printJson('slipway.provisioner.v1.ShutdownNodeResponse', ShutdownNodeResponse, response, terminal);
  });
}

export function defineUpdate(command: Command, terminal: Terminal, args: readonly string[]): void {
  command.option('--secret <NAME>', 'select only the nodes whose templates use this secret', parseSecretName);
  addUpdateOptions(command).addHelpText(
    'after',
    '\nWith an ID, waits for the result. With several IDs, filters or --all, leaves out the nodes that would\n' +
      'not change, asks for confirmation, updates a single node, and then --batch nodes at a time.',
  );
  addConnectionOptions(addRolloutOptions(command), 'provisioner', timeout).action(
    (identities: string[], flags: RolloutFlags) => {
      for (const identity of identities) rejectPattern(identity);
      return runRollout({ name: 'update', identities, flags, args }, terminal);
    },
  );
}

function rejectPattern(identity = ''): void {
  if (/[*?]/.test(identity))
    throw new UsageError('an ID cannot contain * or ?; to select nodes by a pattern, use --match');
}

/** Defines a command that sends one request for an ID, and is a rolling operation otherwise. */
function defineOperation(
  name: OperationName,
  command: Command,
  terminal: Terminal,
  args: readonly string[],
  single: (identity: string, options: RolloutFlags) => Promise<void>,
): void {
  command
    .option('--address <HOST:PORT>', addressHelp, parseAddress)
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nWith filters or --all, lists the nodes, asks for confirmation and takes --batch at a time.',
    );
  addConnectionOptions(addRolloutOptions(command), 'provisioner', timeout).action(
    (identity: string | undefined, flags: RolloutFlags) => {
      rejectPattern(identity);
      if (identity !== undefined && !hasRolloutFlags(flags)) return single(identity, flags);
      return runRollout(
        { name, identities: identity === undefined ? [] : [identity], flags, args },
        terminal,
      );
    },
  );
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

/** Leaves an invalid address for the provisioner to reject. */
function parseAddress(text: string): string {
  const address = tryNormaliseAddress(text, defaultPorts.agent);
  return typeof address === 'string' ? address : text;
}
