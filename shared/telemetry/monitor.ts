// The HTTP monitor port, which serves liveness, readiness and metrics.

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { formatHostPort } from '../net/addresses.ts';
import { ConnectionLimiter } from '../net/connection-limiter.ts';
import { listenError } from '../net/listen-error.ts';
import type { Logger } from './logger.ts';
import type { Metrics } from './metrics.ts';

/** Readiness, with human-readable text: `why` the service is not ready, or a `warning` if it is ready but degraded. */
export type Readiness =
  | { readonly ready: true; readonly warning?: string | undefined }
  | { readonly ready: false; readonly why: string };

export interface MonitorOptions {
  readonly host: string;
  /** 0 binds any free port. The caller handles `monitor_port: 0`, which disables the monitor. */
  readonly port: number;
  readonly metrics: Metrics;
  readonly ready: () => Readiness;
  readonly log: Logger;
}

export interface Monitor {
  /** The configured host and the bound port. */
  readonly address: string;
  readonly port: number;
  /** Stops listening and closes open connections. Idempotent, and never rejects. */
  close(): Promise<void>;
}

/** Probes and scrapes are brief, so above the limit the busiest address loses its oldest connection. */
const quota = {
  /** The connections to a monitor port. @limit all [Eviction](#quotas). */
  connections: 128,
  bytes: 0,
} as const;

/** The pipelined requests on one connection to a monitor port. @limit all The connection is closed. */
const maxPipelinedRequests = 4;

/** The idle time of a connection to a monitor port. @limit all The connection is closed. */
const timeoutMs = 30_000;

/** The time to send a request to a monitor port. @limit all The connection is closed. */
const requestTimeoutMs = 10_000;

const serverOptions = {
  requestTimeout: requestTimeoutMs,
  headersTimeout: requestTimeoutMs,
  connectionsCheckingInterval: 5000,
};

interface Reply {
  readonly status: number;
  readonly text: string;
  readonly type?: string;
}

/**
 * Serves /livez (always 200), /readyz (200, or 503 with the reason) and /metrics.
 *
 * @throws ListenError if the address cannot be bound
 */
export async function startMonitor(options: MonitorOptions): Promise<Monitor> {
  const { host, log } = options;
  const openRequests = new WeakMap<Socket, number>();
  const server = createServer(serverOptions, (request, response) => {
    // Node.js would render and buffer a reply for each of thousands of pipelined requests.
    const { socket } = request;
    const requests = (openRequests.get(socket) ?? 0) + 1;
    if (requests > maxPipelinedRequests) return void socket.destroy();
    openRequests.set(socket, requests);
    response.once('finish', () => openRequests.set(socket, (openRequests.get(socket) ?? 1) - 1));
    void replyTo(request, options)
      .catch((error: unknown): Reply => {
        log.error(
          { event: 'monitor_request_failed', err: error, url: request.url },
          'monitor request failed',
        );
        return { status: 500, text: 'internal error' };
      })
      .then((reply) => send(response, reply));
  });
  const limiter = new ConnectionLimiter({ anonymous: quota, authenticated: quota });
  server.on('connection', (socket) => limiter.add(socket));
  // Ends a connection that neither sends nor reads.
  server.setTimeout(timeoutMs);
  const port = await listen(server, host, options.port);
  const address = formatHostPort(host, port);
  server.on('error', (error) => log.error({ event: 'monitor_error', err: error }, 'monitor server error'));
  log.info({ event: 'monitor_listening', address }, 'serving /livez, /readyz and /metrics');
  return { address, port, close: () => close(server) };
}

async function replyTo(request: IncomingMessage, { metrics, ready }: MonitorOptions): Promise<Reply> {
  if (request.method !== 'GET' && request.method !== 'HEAD') return { status: 404, text: 'not found' };
  switch (request.url?.replace(/\?.*$/s, '')) {
    case '/livez':
      return { status: 200, text: 'ok' };
    case '/readyz': {
      const readiness = ready();
      if (!readiness.ready) return { status: 503, text: readiness.why };
      return { status: 200, text: readiness.warning === undefined ? 'ok' : `ok, but ${readiness.warning}` };
    }
    case '/metrics':
      return { status: 200, text: await metrics.registry.metrics(), type: metrics.registry.contentType };
    default:
      return { status: 404, text: 'not found' };
  }
}

function send(response: ServerResponse, { status, text, type = 'text/plain; charset=utf-8' }: Reply): void {
  const body = text.endsWith('\n') ? text : `${text}\n`;
  response.writeHead(status, { 'content-type': type, 'content-length': Buffer.byteLength(body) }).end(body);
}

function listen(server: Server, host: string, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', (error) =>
      reject(listenError(formatHostPort(host, port), error, 'monitor_host and monitor_port')),
    );
    server.listen({ host, port }, () => {
      server.removeAllListeners('error');
      const address = server.address();
      resolve(typeof address === 'object' && address !== null ? address.port : port);
    });
  });
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}
