// Ports for services that are started, killed and started again at the same address.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

/**
 * Below the ports that a system gives to outgoing connections: none of those takes a service's port while the
 * service is down.
 */
const lowest = 12_000;
const highest = 31_999;

const mostTries = 100;

export interface PortOptions {
  /** Gives the ports back; without it they are reserved until this process ends. */
  readonly signal?: AbortSignal;
  readonly random?: () => number;
}

/**
 * Finds a TCP port for each name that is free now on every address, and that no other call gives out, in whatever process.
 *
 * @throws Error of the last port that was tried, where none is found
 */
export async function freePorts<Name extends string>(
  names: readonly Name[],
  options: PortOptions = {},
): Promise<Record<Name, number>> {
  const ports = await Promise.all(names.map(async (name) => [name, await reserveSome(options)]));
  return Object.fromEntries(ports);
}

async function reserveSome({ signal, random = Math.random }: PortOptions): Promise<number> {
  for (let tries = 1; ; tries++) {
    const port = lowest + Math.floor(random() * (highest - lowest + 1));
    try {
      await reserve(port, signal);
      return port;
    } catch (error) {
      if (tries >= mostTries) throw error;
    }
  }
}

/** The UDP port of the same number is the reservation: it is not in the service's way, and ends with this process. */
async function reserve(port: number, signal: AbortSignal | undefined): Promise<void> {
  const reservation = createSocket({ type: 'udp4', signal }).unref();
  try {
    await once(reservation.bind(port, '127.0.0.1'), 'listening');
    const server = createServer().listen(port, '0.0.0.0');
    await once(server, 'listening');
    await once(server.close(), 'close');
  } catch (error) {
    reservation.close();
    throw error;
  }
}
