// The commands `slipway identity retire`, `forget` and `allow-rebind`.

import {
  AllowRebindResponse,
  BindingState,
  ForgetIdentityResponse,
  NodeRemains,
  RetireIdentityResponse,
} from '../../../shared/gen/slipway/provisioner/v1/identity.ts';
import { toDuration } from '../../../shared/grpc/time.ts';
import { count } from '../../../shared/text.ts';
import { CommandError, exitCodes, UsageError } from '../../command-error.ts';
import { confirm } from '../../confirm.ts';
import { withIdentities } from '../../connection/connect.ts';
import { commandsFor } from '../../connection/options.ts';
import { fetchSiteLabel } from '../../connection/site-label.ts';
import { bindingLines } from '../../presentation/fleet/identities.ts';
import { formatClock } from '../../presentation/text/time.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { changeEach } from './each.ts';
import { type IdentityConnection, type IdentityOptions, selectBindings } from './list.ts';
import { remainsLines } from './remains.ts';

export async function retire(
  names: readonly string[],
  options: IdentityOptions,
  terminal: Terminal,
): Promise<void> {
  if ((options.token !== undefined) === names.length > 0)
    throw new UsageError('retire needs either names or --token');
  await withIdentities(options, terminal, async (connection) => {
    const { client, call } = connection;
    const selected = names.length > 0 ? names : await enrolledBy(connection, options, terminal);
    const describedTokens = new Set<string>();
    await changeEach(
      requestsFor(selected),
      {
        type: 'RetireIdentityResponse',
        codec: RetireIdentityResponse,
        send: (request) => call(client.retireIdentity, request),
        describe: (_, { identity }) => `Retired ${identity}.`,
        details: ({ remains = NodeRemains.create() }, { identity }) =>
          remainsLines(identity, remains, describedTokens, commandsFor(options)),
      },
      options,
      terminal,
    );
  });
}

async function enrolledBy(
  connection: IdentityConnection,
  options: IdentityOptions,
  terminal: Terminal,
): Promise<string[]> {
  const bindings = (await selectBindings(connection, options, terminal)).filter(
    ({ state }) => state !== BindingState.RETIRED,
  );
  if (bindings.length === 0)
    throw new CommandError('no bound name was enrolled by that token', { exitCode: exitCodes.notFound });
  await confirm(async () => {
    terminal.err(`${bindingLines(bindings, viewOf(terminal)).join('\n')}\n`);
    const action = `retire ${count(bindings.length, 'node')}`;
    return { action, site: await fetchSiteLabel(connection) };
  }, terminal);
  return bindings.map(({ identity }) => identity);
}

export function forget(
  names: readonly string[],
  options: IdentityOptions,
  terminal: Terminal,
): Promise<void> {
  return withIdentities(options, terminal, ({ client, call }) =>
    changeEach(
      requestsFor(names),
      {
        type: 'ForgetIdentityResponse',
        codec: ForgetIdentityResponse,
        send: (request) => call(client.forgetIdentity, request),
        describe: (_, { identity }) =>
          `Forgot ${identity}. Any machine in provisioning mode with a valid token can take the name.`,
        details: ({ remains = NodeRemains.create() }, { identity }) =>
          remainsLines(identity, remains, new Set(), commandsFor(options)),
      },
      options,
      terminal,
    ),
  );
}

export function allowRebind(
  names: readonly string[],
  options: IdentityOptions & { readonly for?: number },
  terminal: Terminal,
): Promise<void> {
  const duration = options.for === undefined ? undefined : toDuration(options.for);
  return withIdentities(options, terminal, ({ client, call }) =>
    changeEach(
      requestsFor(names),
      {
        type: 'AllowRebindResponse',
        codec: AllowRebindResponse,
        send: (request) => call(client.allowRebind, { ...request, duration }),
        describe: ({ binding }, { identity }) =>
          binding?.rebindableUntil === undefined
            ? `The window for replacing the key of ${identity} is closed.`
            : `The first new key with a valid token replaces that of ${identity}, until ${formatClock(binding.rebindableUntil, viewOf(terminal))}.`,
      },
      options,
      terminal,
    ),
  );
}

function requestsFor(names: readonly string[]): { readonly identity: string }[] {
  return [...new Set(names)].map((identity) => ({ identity }));
}
