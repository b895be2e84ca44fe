// Helpers for event service tests: the service over an in-memory log, and clients loaded from the .proto files.

import {
  credentials,
  loadPackageDefinition,
  type ServerOptions,
  type ServiceClientConstructor,
  type ServiceError,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { onTestFinished } from 'vitest';
import {
  type EventsService,
  provisioningEventService,
} from '../../services/provisioner/api/events-service.ts';
import { systemClock } from '../../shared/async/clock.ts';
import { serviceChannelOptions } from '../../shared/grpc/client/channel.ts';
import { type RunningServer, startServer } from '../../shared/grpc/server/server.ts';
import { silentLogger } from '../../shared/telemetry/logger.ts';
import { FakeEventLog } from '../support/fakes/fake-event-log.ts';

export type Message = Record<string, unknown>;

/** The methods of the dynamically loaded client. */
interface Methods {
  WatchEvents(request: Message): NodeJS.ReadableStream & { cancel(): void };
  ListEvents(request: Message, callback: (error: Error | null, response: Message) => void): void;
  close(): void;
}

const definition = loadSync('slipway/provisioner/v1/events.proto', {
  includeDirs: ['proto'],
  keepCase: true,
  enums: String,
  longs: Number,
  defaults: true,
  oneofs: true,
});

export interface EventSite {
  readonly log: FakeEventLog;
  readonly service: EventsService;
  readonly server: RunningServer;
}

/** Serves an in-memory log until the test ends. */
export async function serveEvents(options: ServerOptions = {}, listen = '127.0.0.1:0'): Promise<EventSite> {
  const log = new FakeEventLog();
  const service = provisioningEventService({ events: log, clock: systemClock, log: silentLogger() });
  const server = await startServer({
    listen,
    services: [service],
    log: silentLogger(),
    options,
  });
  onTestFinished(async () => {
    await server.stop(0);
    service.close();
  });
  return { log, service, server };
}

/** Creates a client with its own connection. */
export function eventsClient(address: string) {
  const path = 'slipway.provisioner.v1.ProvisioningEventService'.split('.');
  const packages: unknown = loadPackageDefinition(definition);
  const Client = path.reduce((scope, name) => (scope as Message)[name], packages) as ServiceClientConstructor;
  const client = new Client(address, credentials.createInsecure(), serviceChannelOptions);
  onTestFinished(() => client.close());
  const methods = client as unknown as Methods;
  return {
    list: (request: Message = {}) =>
      new Promise<Message>((resolve, reject) => {
        methods.ListEvents(request, (error, response) =>
          error === null ? resolve(response) : reject(error),
        );
      }),
    watch: (request: Message = {}) => new EventWatch(methods.WatchEvents(request)),
  };
}

/** An open WatchEvents stream and its messages. */
class EventWatch {
  readonly received: Message[] = [];
  /** One string per item: `3` for an event, `=3` for a bookmark, `GAP_REASON_RETENTION 1-3` for a gap. */
  readonly summaries: string[] = [];
  readonly ended: Promise<ServiceError | undefined>;
  readonly #events: ReceivedEvent[] = [];
  #logId = '';
  readonly #stream: ReturnType<Methods['WatchEvents']>;
  #wake: () => void = () => {};

  constructor(stream: ReturnType<Methods['WatchEvents']>) {
    this.#stream = stream;
    stream.on('data', (message: Message) => {
      this.received.push(message);
      this.summaries.push(...summarise(message));
      const { events } = message as unknown as Wire;
      this.#events.push(...(events?.events ?? []));
      this.#logId = events?.log_id ?? this.#logId;
      this.#wake();
    });
    this.ended = new Promise((resolve) => {
      stream.on('error', (error) => resolve(error as ServiceError));
      stream.on('end', () => resolve(undefined));
    });
    onTestFinished(() => stream.cancel());
  }

  cancel(): void {
    this.#stream.cancel();
  }

  /** Waits for an event of the type, and returns all events received so far. */
  async until(type: string): Promise<readonly ReceivedEvent[]> {
    while (!this.#events.some((event) => event.type === type)) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    return this.#events;
  }

  /** Returns the position of the last received event. */
  position(): { readonly log_id: string; readonly last: number } {
    return { log_id: this.#logId, last: this.#events.at(-1)?.sequence ?? 0 };
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  /** Waits until there are `count` summaries. Only the test timeout limits the wait. */
  async count(count: number): Promise<readonly string[]> {
    while (this.summaries.length < count) await new Promise<void>((resolve) => (this.#wake = resolve));
    return this.summaries;
  }
}

export interface ReceivedEvent {
  readonly sequence: number;
  readonly type: string;
  readonly identity: string;
  readonly run_id: string;
}

interface Wire {
  readonly events?: { readonly log_id: string; readonly events: readonly ReceivedEvent[] };
  readonly bookmark?: { readonly position: { readonly sequence: number } };
  readonly gap?: { readonly first: number; readonly last: number; readonly reason: string };
}

function summarise(received: Message): string[] {
  const { events, bookmark, gap } = received as unknown as Wire;
  if (events) return events.events.map(({ sequence }) => String(sequence));
  if (bookmark) return [`=${bookmark.position.sequence}`];
  return [`${gap?.reason} ${gap?.first}-${gap?.last}`];
}
