// Runs the dashboard's HTTP server, and passes the requests that its guard admits to the API or the page's files.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type Clock, sleep, systemClock } from '../../../shared/async/clock.ts';
import { formatHostPort } from '../../../shared/net/addresses.ts';
import { listenError } from '../../../shared/net/listen-error.ts';
import { CommandError, exitCodes } from '../../command-error.ts';
import type { Address } from '../address.ts';
import type { ProvisionerApi } from '../provisioner-api.ts';
import { loadAssets } from './assets.ts';
import { type Guard, PathGuard } from './guard.ts';
import { HttpError, requireMethod, securityHeaders, send, sendJson, toHttpError } from './http.ts';
import { Poller } from './poller.ts';
import { createApiRouter } from './routes.ts';
import { SessionGuard } from './session-guard.ts';
import { Sessions } from './sessions.ts';
import { openTokenFile } from './token-file.ts';

export interface DashboardOptions {
  readonly api: ProvisionerApi;
  readonly address: Address;
  readonly warn: (message: string) => void;
  readonly clock?: Clock;
}

export interface Dashboard {
  /** The page's URL. It includes the access token unless the dashboard runs as a service. */
  readonly url: string;
  /** The listener's `host:port`. */
  readonly listening: string;
  close(): Promise<void>;
}

/** The connections to the dashboard. @limit commands Further connections are closed. */
const maxConnections = 256;
const heartbeatMs = 5000;
/** A service listens after this long, even if the provisioner has not answered yet. */
const firstPollWaitMs = 2000;

/**
 * Starts the dashboard. An unreachable provisioner causes only a warning, because the page shows the outage and
 * recovers from it.
 *
 * @throws CommandError if the address or the token file cannot be used, or the provisioner refuses the caller
 */
export async function startDashboard(options: DashboardOptions): Promise<Dashboard> {
  const { api, address, warn, clock = systemClock } = options;
  const { service } = address;
  const allowActions = service?.allowActions ?? true;
  const token = service && openTokenFile(service.tokenFile, warn);
  const assets = loadAssets(service && (service.publicUrl?.pathname ?? '/'));
  const onBug = (error: unknown) => warn(`dashboard error: ${error instanceof Error ? error.stack : error}`);
  const poller = new Poller(api, clock, onBug);
  const routeApi = createApiRouter({ api, poller, clock, allowActions });

  const guardFor = (listener: URL): Guard => {
    if (token === undefined) return new PathGuard(listener);
    const publicUrl = service?.publicUrl ?? listener;
    const sessions = new Sessions(publicUrl, token, clock);
    return new SessionGuard({ publicUrl, listenHost: address.host, allowActions, sessions });
  };

  const handle = async (guard: Guard, request: IncomingMessage, response: ServerResponse) => {
    for (const [name, value] of Object.entries(securityHeaders)) response.setHeader(name, value);
    try {
      const admission = await guard.admit(request, response);
      if (admission.kind === 'answered') return;
      if (admission.kind === 'redirect')
        return void response.writeHead(303, { location: admission.location }).end();
      const { path } = admission;
      if (path === 'api/live') superviseStream(response, clock, () => guard.isStillAdmitted(request));
      if (path.startsWith('api/')) return await routeApi(request, response, admission);
      requireMethod(request, response, ['GET', 'HEAD']);
      const asset = assets.get(path);
      if (asset === undefined) throw new HttpError(404, 'no such path');
      send(response, 200, asset.type, asset.body);
    } catch (error) {
      if (response.destroyed || request.socket.destroyed) return;
      const refusal = toHttpError(error);
      if (refusal === undefined) onBug(error);
      const { status, message } =
        refusal ?? new HttpError(500, 'internal error; see the output of slipway ui');
      if (response.headersSent) response.destroy();
      else if (request.url?.includes('/api/')) sendJson(response, status, { message });
      else send(response, status, 'text/plain', `${message}\n`);
    }
  };

  const firstPoll = poller.poll();
  const failure = await Promise.race([
    firstPoll,
    ...(service ? [sleep(clock, firstPollWaitMs).then(() => undefined)] : []),
  ]);
  if (failure !== undefined && failure.exitCode !== exitCodes.unreachable) throw failure;
  if (failure !== undefined) warn(`${failure.message}; retrying`);
  const server = createServer();
  server.maxConnections = maxConnections;
  const listening = formatHostPort(address.host, await listen(server, address));
  const guard = guardFor(new URL(`http://${listening}`));
  server.on('request', (request, response) => void handle(guard, request, response));
  // If the first poll fails after the wait, the next one reports the error.
  void firstPoll.catch(() => {}).then(() => poller.start());
  return {
    url: guard.url,
    listening,
    close: async () => {
      poller.stop();
      const closed = once(server.close(), 'close');
      server.closeAllConnections();
      await closed;
    },
  };
}

/** Keeps a proxy from buffering an event stream or closing it as idle, and ends the stream with its session. */
function superviseStream(response: ServerResponse, clock: Clock, isAdmitted: () => boolean): void {
  response.setHeader('x-accel-buffering', 'no');
  const beat = () => {
    if (response.writableEnded) return;
    if (!isAdmitted()) return void response.destroy();
    if (response.headersSent && !response.writableNeedDrain) response.write(':\n\n');
    timer = clock.setTimer(heartbeatMs, beat);
  };
  let timer = clock.setTimer(heartbeatMs, beat);
  response.once('close', () => timer.cancel());
}

async function listen(server: Server, { host, port }: Address): Promise<number> {
  try {
    await once(server.listen(port, host), 'listening');
    return (server.address() as AddressInfo).port;
  } catch (error) {
    const [cause, address] = [error as NodeJS.ErrnoException, formatHostPort(host, port)];
    const message =
      cause.code === 'EADDRINUSE'
        ? `cannot listen on ${address}: the port is in use; choose another port with --port or --listen`
        : listenError(address, cause).message;
    throw new CommandError(message, { cause });
  }
}
