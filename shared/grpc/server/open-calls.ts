// Tracks a server's in-flight calls for graceful shutdown.

import type { EventEmitter } from 'node:events';
import { type StatusObject, status, type UntypedServiceImplementation } from '@grpc/grpc-js';
import { RpcError, toStatus } from '../errors.ts';
import { serverStopping } from './context.ts';

type Respond = (status: StatusObject) => void;

type Handler = (call: EventEmitter, respond?: Respond) => void;

export class OpenCalls {
  readonly #unary = new Map<EventEmitter, Respond>();
  readonly #streams = new Set<EventEmitter>();
  #stopping = false;
  #onChange: () => void = () => {};

  /**
   * Wraps a service implementation so that its calls are tracked.
   *
   * @param allowWhileStopping accept unary calls during shutdown, as the health service does
   */
  track(implementation: object, allowWhileStopping = false): UntypedServiceImplementation {
    const tracked: Record<string, Handler> = {};
    for (const [name, handler] of Object.entries(implementation)) {
      tracked[name] = (call, respond) => {
        if (this.#stopping && (respond === undefined || !allowWhileStopping)) sendUnavailable(call, respond);
        else Reflect.apply(handler, implementation, [call, this.#register(call, respond)]);
      };
    }
    return tracked as unknown as UntypedServiceImplementation;
  }

  /** Rejects new calls and ends streams with UNAVAILABLE. Unary calls continue. */
  stop(): void {
    this.#stopping = true;
    for (const call of this.#streams) {
      if (!call.emit(serverStopping)) sendUnavailable(call, undefined);
    }
  }

  /** Ends open unary calls with UNAVAILABLE. Later responses from their handlers are discarded. */
  abortUnary(): void {
    for (const [call, respond] of this.#unary) sendUnavailable(call, respond);
  }

  /** Resolves when no unary call is open. */
  unaryDone(): Promise<void> {
    return this.#waitUntil(() => this.#unary.size === 0);
  }

  /** Resolves when no stream is open. */
  streamsDone(): Promise<void> {
    return this.#waitUntil(() => this.#streams.size === 0);
  }

  /** Returns a callback that responds at most once, or undefined for a stream. */
  #register(call: EventEmitter, respond: Respond | undefined): Respond | undefined {
    // grpc-js emits `cancelled` at the end of every call, including successful ones.
    call.once('cancelled', () => {
      this.#streams.delete(call);
      this.#unary.delete(call);
      this.#onChange();
    });
    if (respond === undefined) {
      this.#streams.add(call);
      return undefined;
    }
    let responded = false;
    const respondOnce: Respond = (...args) => {
      if (responded) return;
      responded = true;
      respond(...args);
    };
    this.#unary.set(call, respondOnce);
    return respondOnce;
  }

  #waitUntil(condition: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#onChange = () => {
        if (condition()) resolve();
      };
      this.#onChange();
    });
  }
}

function sendUnavailable(call: EventEmitter, respond: Respond | undefined): void {
  const refusal = toStatus(new RpcError(status.UNAVAILABLE, 'the server is stopping'));
  if (respond === undefined) call.emit('error', refusal);
  else respond(refusal);
}
