// Reserves TCP ports for services that must restart at the same address.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** Below the ephemeral range, so that no outgoing connection takes a service's port while the service is down. */
const minPort = 12_000;
const maxPort = 31_999;

const maxAttempts = 100;

export interface PortOptions {
  /** Releases the ports when aborted. Without it, they stay reserved until this process exits. */
  readonly signal?: AbortSignal;
  readonly random?: () => number;
}

/**
 * Reserves a TCP port for each name. Each port is free on all addresses, and no other call in any process gets it.
 *
 * @throws the error of the last attempt if no port is found
 */
export async function freePorts<Name extends string>(
  names: readonly Name[],
  options: PortOptions = {},
): Promise<Record<Name, number>> {
  const ports = await Promise.all(names.map(async (name) => [name, await reserveRandomPort(options)]));
  return Object.fromEntries(ports);
}

async function reserveRandomPort({ signal, random = Math.random }: PortOptions): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    const port = minPort + Math.floor(random() * (maxPort - minPort + 1));
    try {
      await reserve(port, signal);
      return port;
    } catch (error) {
      if (attempt >= maxAttempts) throw error;
    }
  }
}

/**
 * Binds the UDP port of the same number as a lock: it does not block the service and is freed when this process
 * exits.
 */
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
