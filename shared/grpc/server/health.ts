// Serves grpc.health.v1. The server and all of its services report the same status.

import type { handleServerStreamingCall, Server, ServiceDefinition } from '@grpc/grpc-js';
import { HealthImplementation, service } from 'grpc-health-check';
import type { OpenCalls } from './open-calls.js';

type Watch = handleServerStreamingCall<{ service: string }, { status: string }>;

export class Health {
  readonly #names: readonly string[];
  readonly #implementation: HealthImplementation;

  constructor(serviceNames: readonly string[], serving: boolean) {
    this.#names = ['', ...serviceNames];
    this.#implementation = new HealthImplementation();
    this.setServing(serving);
  }

  setServing(serving: boolean): void {
    for (const name of this.#names) {
      this.#implementation.setStatus(name, serving ? 'SERVING' : 'NOT_SERVING');
    }
  }

  /** Registers the health service and returns its definition. */
  addTo(server: Server, calls: OpenCalls): ServiceDefinition {
    const definition = service as ServiceDefinition;
    this.#implementation.addToServer({
      addService: (_definition, implementation) => {
        const watchKnown = implementation.watch as Watch;
        // The library never forgets a watched name. An unknown one cannot change, so it needs no watcher.
        const watch: Watch = (call) => {
          if (this.#names.includes(call.request.service)) watchKnown(call);
          else call.write({ status: 'SERVICE_UNKNOWN' });
        };
        server.addService(definition, calls.track({ ...implementation, watch }, true));
      },
    });
    return definition;
  }
}
