// Serves grpc.health.v1. The server and all of its services report the same status.

import {
  status as grpcStatus,
  type handleServerStreamingCall,
  type handleUnaryCall,
  type Server,
  type ServerWritableStream,
  type ServiceDefinition,
} from '@grpc/grpc-js';
import {
  type HealthListResponse,
  type HealthRequest,
  type HealthResponse,
  healthDefinition,
  ServingStatus,
} from './health-messages.ts';
import type { OpenCalls } from './open-calls.ts';

export class Health {
  readonly #names: readonly string[];
  readonly #watchers = new Set<ServerWritableStream<HealthRequest, HealthResponse>>();
  #serving: boolean;

  constructor(serviceNames: readonly string[], serving: boolean) {
    this.#names = ['', ...serviceNames];
    this.#serving = serving;
  }

  setServing(serving: boolean): void {
    this.#serving = serving;
    for (const watcher of this.#watchers) watcher.write(this.#response());
  }

  /** Registers the health service and returns its definition. */
  addTo(server: Server, calls: OpenCalls): ServiceDefinition {
    const implementation = { Check: this.#check, Watch: this.#watch, List: this.#list };
    server.addService(healthDefinition, calls.track(implementation, true));
    return healthDefinition;
  }

  readonly #check: handleUnaryCall<HealthRequest, HealthResponse> = ({ request: { service } }, respond) => {
    if (this.#names.includes(service)) respond(null, this.#response());
    else respond({ code: grpcStatus.NOT_FOUND, details: `Health status unknown for service ${service}` });
  };

  readonly #watch: handleServerStreamingCall<HealthRequest, HealthResponse> = (call) => {
    // The status of an unknown service cannot change, so it needs no watcher.
    if (!this.#names.includes(call.request.service)) {
      call.write({ status: ServingStatus.SERVICE_UNKNOWN });
      return;
    }
    this.#watchers.add(call);
    call.once('cancelled', () => this.#watchers.delete(call));
    call.write(this.#response());
  };

  readonly #list: handleUnaryCall<unknown, HealthListResponse> = (_call, respond) => {
    respond(null, { statuses: new Map(this.#names.map((name) => [name, this.#response()])) });
  };

  #response(): HealthResponse {
    return { status: this.#serving ? ServingStatus.SERVING : ServingStatus.NOT_SERVING };
  }
}
