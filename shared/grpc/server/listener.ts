// Opens a server's listening sockets. The grpc-js listener is not used because it has no admission control,
// and its backlog of 511 makes peers wait for seconds during a burst.

import { createServer, isIP, type Server, type Socket } from 'node:net';
import { formatHostPort, type HostPort } from '../../net/addresses.ts';
import type { Lookup } from '../../net/dial-policy.ts';
import { listenError } from '../../net/listen-error.ts';
import { systemLookup } from '../../net/lookup.ts';
import type { Logger } from '../../telemetry/logger.ts';

/** The kernel may lower this to net.core.somaxconn. */
const backlog = 4096;

export interface Listener {
  readonly port: number;
  /** Stops accepting connections. Resolves when the existing ones have closed. */
  close(): Promise<void>;
}

/**
 * Listens on one port at every local address that the host resolves to.
 *
 * With `dualStack`, 0.0.0.0 also accepts IPv6 if the machine has it.
 *
 * @param onConnection receives each connection before anything is read from it
 * @throws ListenError if an address is in use, or if none of them is local
 */
export async function openListener(
  { host, port, dualStack = false }: HostPort & { readonly dualStack?: boolean | undefined },
  onConnection: (socket: Socket) => void,
  log: Logger,
  lookup: Lookup = systemLookup,
): Promise<Listener> {
  const servers: Server[] = [];
  const close = async () => {
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  };
  let boundPort = port;
  let unavailableError: unknown;
  try {
    const isDualStack = dualStack && host === '0.0.0.0';
    for (const ip of isDualStack ? ['::', host] : isIP(host) === 0 ? await lookup(host) : [host]) {
      if (isDualStack && servers.length > 0) break;
      const server = createServer({ pauseOnConnect: true }, onConnection);
      try {
        boundPort = await listen(server, ip, boundPort);
      } catch (error) {
        if (!isAddressUnavailable(error)) throw error;
        unavailableError = error;
        continue;
      }
      servers.push(server);
      server.on('error', (error) =>
        log.error({ event: 'accept_failed', err: error }, 'cannot accept a connection'),
      );
    }
    if (servers.length === 0) throw unavailableError;
  } catch (error) {
    void close();
    throw listenError(formatHostPort(host, port), error instanceof Error ? error : new Error(String(error)));
  }
  return { port: boundPort, close };
}

/** A name can resolve to unavailable addresses, such as ::1 for localhost on a machine without IPv6. */
function isAddressUnavailable(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  return code === 'EADDRNOTAVAIL' || code === 'EAFNOSUPPORT';
}

/** @returns the port that was bound */
function listen(server: Server, host: string, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port, backlog }, () => {
      server.off('error', reject);
      const address = server.address();
      resolve(typeof address === 'object' && address !== null ? address.port : port);
    });
  });
}
