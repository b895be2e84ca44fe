// Runs the dashboard's HTTP server on loopback and routes its requests.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type Clock, systemClock } from '../../../shared/async/clock.js';
import { CommandError, exitCodes } from '../../command-error.js';
import type { ProvisionerApi } from '../provisioner-api.js';
import { perform } from './actions.js';
import { loadAssets } from './assets.js';
import { Guard } from './guard.js';
import { HttpError, readJson, securityHeaders, send, sendJson, toHttpError } from './http.js';
import { streamLive } from './live-stream.js';
import { Poller } from './poller.js';
import { readEvents, readNode, readNodes } from './queries.js';
import { viewFor } from './query-parameters.js';

export interface DashboardOptions {
  readonly api: ProvisionerApi;
  /** 0 selects a free port. */
  readonly port: number;
  readonly warn: (message: string) => void;
  readonly clock?: Clock;
}

export interface Dashboard {
  /** The page's URL, including the access token. */
  readonly url: string;
  close(): Promise<void>;
}

const host = '127.0.0.1';
const maxConnections = 256;

const queries = new Map<string, typeof readNodes | typeof readNode | typeof readEvents>([
  ['api/nodes', readNodes],
  ['api/node', readNode],
  ['api/events', readEvents],
]);

/**
 * Starts the dashboard. An unreachable provisioner causes only a warning, because the page shows the outage and
 * recovers from it.
 *
 * @throws CommandError if the port cannot be used or the provisioner refuses the caller
 */
export async function startDashboard(options: DashboardOptions): Promise<Dashboard> {
  const { api, warn, clock = systemClock } = options;
  const assets = loadAssets();
  const guard = new Guard();
  const onBug = (error: unknown) => warn(`dashboard error: ${error instanceof Error ? error.stack : error}`);
  const poller = new Poller(api, clock, onBug);

  const route = async (
    request: IncomingMessage,
    response: ServerResponse,
    path: string,
    query: URLSearchParams,
  ) => {
    const view = viewFor(query, clock);
    const methods = path === 'api/actions' ? ['POST'] : ['GET', 'HEAD'];
    if (!methods.includes(request.method ?? '')) {
      response.setHeader('allow', methods);
      throw new HttpError(405, `the method must be ${methods.join(' or ')}`);
    }
    if (path === 'api/live') return streamLive(response, { api, poller, query, view, clock });
    if (path === 'api/actions') {
      const notice = await perform(api, await readJson(request)).finally(() => poller.refresh());
      return sendJson(response, 200, notice);
    }
    const read = queries.get(path);
    if (read !== undefined) return sendJson(response, 200, await read(api, query, view()));
    const asset = assets.get(path);
    if (asset === undefined) throw new HttpError(404, 'no such path');
    send(response, 200, asset.type, asset.body);
  };

  const handle = async (request: IncomingMessage, response: ServerResponse) => {
    for (const [name, value] of Object.entries(securityHeaders)) response.setHeader(name, value);
    let isApi = false;
    try {
      const admission = guard.admit(request);
      if (admission.kind === 'redirect')
        return void response.writeHead(303, { location: admission.location }).end();
      isApi = admission.path.startsWith('api/');
      await route(request, response, admission.path, admission.query);
    } catch (error) {
      if (response.destroyed || request.socket.destroyed) return;
      const refusal = toHttpError(error);
      if (refusal === undefined) onBug(error);
      const { status, message } =
        refusal ?? new HttpError(500, 'internal error; see the output of slipway ui');
      if (response.headersSent) response.destroy();
      else if (isApi) sendJson(response, status, { message });
      else send(response, status, 'text/plain', `${message}\n`);
    }
  };

  const failure = await poller.poll();
  if (failure !== undefined && failure.exitCode !== exitCodes.unreachable) throw failure;
  if (failure !== undefined) warn(`${failure.message}; retrying`);
  const server = createServer((request, response) => void handle(request, response));
  server.maxConnections = maxConnections;
  const origin = `http://${host}:${await listen(server, options.port)}`;
  poller.start();
  return {
    url: origin + guard.path,
    close: async () => {
      poller.stop();
      const closed = once(server.close(), 'close');
      server.closeAllConnections();
      await closed;
    },
  };
}

async function listen(server: Server, port: number): Promise<number> {
  try {
    await once(server.listen(port, host), 'listening');
    return (server.address() as AddressInfo).port;
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    const why = code === 'EADDRINUSE' ? 'the port is in use' : message;
    throw new CommandError(`cannot listen on ${host}:${port}: ${why}; choose another port with --port`, {
      cause,
    });
  }
}
