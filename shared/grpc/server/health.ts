// Serves grpc.health.v1. The server and all of its services report the same status.

import type { Server, ServiceDefinition } from '@grpc/grpc-js';
import { HealthImplementation, service } from 'grpc-health-check';
import type { OpenCalls } from './open-calls.js';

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
        server.addService(definition, calls.track(implementation, true));
      },
    });
    return definition;
  }
}
