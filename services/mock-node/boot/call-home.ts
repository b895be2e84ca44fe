// Lets mock nodes call home. All nodes share one gRPC server without a port, which receives their tunnels.

import type { Socket } from 'node:net';
import type { CallHomeClient } from '../../../shared/agent/call-home/call-home-client.ts';
import { CallHomeRegistry } from '../../../shared/agent/call-home/call-home-registry.ts';
import type { ReportCredentials } from '../../../shared/agent/reports/registry-client.ts';
import type { Clock } from '../../../shared/async/clock.ts';
import type { Random } from '../../../shared/async/random.ts';
import type { Identity } from '../../../shared/model/identity.ts';
import { tunnelAuthority } from '../../../shared/tunnel/protocol.ts';

export interface SwarmCallHomeOptions {
  readonly identities: readonly Identity[];
  readonly keepOpen: boolean;
  readonly streamsPerConnection: number;
  /** Passes a node's tunnel to the server. */
  readonly accept: (index: number, socket: Socket) => void;
  readonly clock: Clock;
  readonly random: Random;
}

export class SwarmCallHome {
  readonly streamsPerConnection: number;
  readonly #options: SwarmCallHomeOptions;
  /** The registry of each node's latest boot. */
  readonly #registries = new Map<number, CallHomeRegistry>();
  /** The node that last received a tunnel for each authority. Clones share an identity, and so an authority. */
  readonly #nodes = new Map<string, number>();

  constructor(options: SwarmCallHomeOptions) {
    this.#options = options;
    this.streamsPerConnection = options.streamsPerConnection;
  }

  /** Returns the registry for a new boot of a node. */
  open(index: number, client: CallHomeClient, { certificate, token }: ReportCredentials): CallHomeRegistry {
    const { identities, keepOpen, accept, clock, random } = this.#options;
    const registry = new CallHomeRegistry({
      clients: [client],
      certificate,
      token,
      keepOpen,
      onTunnel: (socket) => {
        this.#nodes.set(tunnelAuthority(identities[index] ?? ''), index);
        accept(index, socket.asSocket());
      },
      clock,
      random,
    });
    this.#registries.set(index, registry);
    return registry;
  }

  /** Returns the node that a call in a tunnel is for. */
  nodeOf(authority: string): number | undefined {
    return this.#nodes.get(authority) ?? this.#nodes.get(`${authority}:443`);
  }

  /** Breaks a node's stream, which is its only connection. */
  cut(index: number): void {
    this.#registries.get(index)?.cut();
  }
}
