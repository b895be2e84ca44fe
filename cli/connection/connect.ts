// Opens the client's transport for the duration of one command. Commands use the wire types, which `--json` prints.

import { Transport } from '../../client/transport.ts';
import { NodeDiscoveryServiceService } from '../../shared/gen/slipway/discovery/v1/discovery.ts';
import { RefusalServiceService } from '../../shared/gen/slipway/discovery/v1/refusals.ts';
import { ProvisioningEventServiceService } from '../../shared/gen/slipway/provisioner/v1/events.ts';
import { FleetServiceService } from '../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { IdentityServiceService } from '../../shared/gen/slipway/provisioner/v1/identity.ts';
import { OperatorServiceService } from '../../shared/gen/slipway/provisioner/v1/operators.ts';
import { ProvisionerServiceService } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { SecretServiceService } from '../../shared/gen/slipway/provisioner/v1/secrets.ts';
import { TokenServiceService } from '../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { WebhookServiceService } from '../../shared/gen/slipway/provisioner/v1/webhooks.ts';
import { RpcError } from '../../shared/grpc/errors.ts';
import { printable } from '../../shared/telemetry/printable.ts';
import type { FilterOptions } from '../options/node-filter.ts';
import type { Terminal } from '../terminal.ts';
import { awaitingAssessment } from './assessment.ts';
import type { Call } from './call.ts';
import { awaitingCurrentRecords } from './current-records.ts';
import { toCommandError } from './failure.ts';
import { type ConnectionOptions, flagOf, type Peer, resolveTarget, type Target } from './options.ts';

export interface Connection<Service> {
  /** The service's methods, to pass to `call`. */
  readonly client: Service;
  readonly target: Target;
  readonly transport: Transport;
  readonly call: Call;
}

/** With --health, --finding or --data, each call waits until its selection is complete. */
interface SelectionOptions extends Pick<FilterOptions, 'health' | 'finding' | 'data'> {
  /** Set by a view that says itself if its result is incomplete. */
  readonly allowIncomplete?: boolean;
  /** Set by a command that needs current node records: how long a call may wait for them. */
  readonly recordsWaitMs?: number | undefined;
}

// Each function calls `use` with a connection to one service, and then closes the connection.
export const withProvisioner = connector(ProvisionerServiceService, 'provisioner');
export const withFleet = connector(FleetServiceService, 'provisioner');
export const withEvents = connector(ProvisioningEventServiceService, 'provisioner');
export const withWebhooks = connector(WebhookServiceService, 'provisioner');
export const withIdentities = connector(IdentityServiceService, 'provisioner');
export const withOperators = connector(OperatorServiceService, 'provisioner');
export const withSecrets = connector(SecretServiceService, 'provisioner');
export const withTokens = connector(TokenServiceService, 'provisioner');
export const withDiscovery = connector(NodeDiscoveryServiceService, 'discovery');
export const withRefusals = {
  provisioner: connector(RefusalServiceService, 'provisioner'),
  discovery: connector(RefusalServiceService, 'discovery'),
};

function connector<Service>(client: Service, peer: Peer) {
  return async <T>(
    options: ConnectionOptions & SelectionOptions,
    terminal: Pick<Terminal, 'env' | 'err'>,
    use: (connection: Connection<Service>) => Promise<T>,
  ): Promise<T> => {
    const target = resolveTarget(peer, options, terminal);
    const warn = (message: string) => terminal.err(`slipway: ${printable(message)}\n`);
    const transport = await Transport.open(target, { nameOf: flagOf, warn });
    const call: Call = (method, request, timeoutMs = target.timeoutMs) =>
      transport.call(method, request, timeoutMs).catch((error: unknown) => {
        throw error instanceof RpcError ? toCommandError(error, { ...target, timeoutMs }) : error;
      });
    const waits =
      (options.health ?? options.finding ?? options.data) !== undefined && !options.allowIncomplete;
    const { recordsWaitMs } = options;
    const assessed = waits ? awaitingAssessment(call, terminal) : call;
    try {
      return await use({
        client,
        target,
        transport,
        call:
          recordsWaitMs === undefined ? assessed : awaitingCurrentRecords(assessed, recordsWaitMs, terminal),
      });
    } finally {
      transport.close();
    }
  };
}
