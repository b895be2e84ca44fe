// Provides the Unix socket in the state directory. `slipway agent status` and `reset` send requests to it,
// and it doubles as the lock that keeps a second agent out of the directory.

import { once } from 'node:events';
import { chmodSync, closeSync, mkdirSync, openSync, rmSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { errorCode, messageOf } from '../../../shared/errors.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import type { AgentStatus } from './status.ts';

export interface ControlHandlers {
  status(): Promise<AgentStatus>;
  reset(): Promise<void>;
  /** Resolves when the last boot has ended. The process then exits. */
  stop(): Promise<void>;
}

type Request = keyof ControlHandlers;
type Result<R extends Request> = Awaited<ReturnType<ControlHandlers[R]>>;

export class ControlSocket {
  readonly #server: Server;
  readonly #directory: number;
  /** Requests that arrive while the agent is starting wait for this. */
  readonly #handlers = Promise.withResolvers<ControlHandlers>();

  private constructor(directory: number) {
    this.#directory = directory;
    this.#server = createServer((socket) => this.#accept(socket));
  }

  /**
   * Creates the state directory if it is missing, and locks it.
   *
   * @throws StartError if another agent uses the directory, or if it cannot be written
   */
  static async lock(stateDir: string): Promise<ControlSocket> {
    if ((await send(stateDir, 'status')) !== undefined) {
      throw new StartError(`another agent is running with the state directory ${stateDir}`);
    }
    try {
      mkdirSync(stateDir, { recursive: true, mode: 0o700 });
      const control = new ControlSocket(openSync(stateDir, 'r'));
      const path = socketPath(control.#directory);
      // An agent that was killed leaves its socket behind.
      rmSync(path, { force: true });
      await once(control.#server.listen(path), 'listening');
      chmodSync(path, 0o600);
      return control;
    } catch (cause) {
      throw new StartError(`cannot use the state directory ${stateDir}: ${messageOf(cause)}`, { cause });
    }
  }

  serve(handlers: ControlHandlers): void {
    this.#handlers.resolve(handlers);
  }

  /** Removes the socket and releases the lock. */
  close(): void {
    this.#server.close();
    closeSync(this.#directory);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #accept(socket: Socket): void {
    // A client that disconnects early does not concern the agent.
    socket.on('error', () => {});
    socket.once('data', (request) => {
      this.#handle(request.toString()).then(
        (result) => socket.end(JSON.stringify({ result })),
        (error: unknown) => socket.end(JSON.stringify({ error: messageOf(error) })),
      );
    });
  }

  async #handle(request: string): Promise<unknown> {
    if (request !== 'status' && request !== 'reset' && request !== 'stop') throw new Error('unknown request');
    const handlers = await this.#handlers.promise;
    return await handlers[request]();
  }
}

const statusTimeoutMs = 10_000;

/**
 * Sends a request to the running agent. A reset or stop has no timeout, because it waits for a running activation.
 *
 * @returns undefined if no agent is running
 * @throws StartError if the agent cannot be reached or the request fails
 */
export async function send<R extends Request>(
  stateDir: string,
  request: R,
): Promise<{ result: Result<R> } | undefined> {
  let directory: number | undefined;
  try {
    directory = openSync(stateDir, 'r');
    const socket = connect(socketPath(directory));
    if (request === 'status')
      socket.setTimeout(statusTimeoutMs, () => socket.destroy(new Error('the request timed out')));
    socket.write(request);
    const answer = await text(socket);
    if (answer === '') throw new Error('it closed the connection without replying');
    const reply: { result: Result<R>; error?: string } = JSON.parse(answer);
    if (reply.error !== undefined) throw new Error(reply.error);
    return reply;
  } catch (cause) {
    const code = errorCode(cause);
    if (code === 'ENOENT' || code === 'ECONNREFUSED') return undefined;
    const reason =
      code === 'EACCES'
        ? "permission denied; run this command as the agent's user, usually root"
        : messageOf(cause);
    throw new StartError(`the ${request} request to the agent in ${stateDir} failed: ${reason}`, { cause });
  } finally {
    if (directory !== undefined) closeSync(directory);
  }
}

/** A socket path is limited to 107 bytes. Going through the directory's descriptor avoids the limit. */
function socketPath(directory: number): string {
  return `/proc/self/fd/${directory}/agent.sock`;
}
