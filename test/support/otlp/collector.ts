// An OTLP/HTTP collector that keeps and decodes what it receives.

import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import { listenAnywhere } from '../e2e/listen.ts';

export interface ReceivedSpan {
  readonly traceId: string;
  readonly id: string;
  readonly parentId: string;
  readonly name: string;
  /** Unix nanoseconds. */
  readonly start: bigint;
  readonly end: bigint;
  readonly failed: boolean;
  /** Includes the resource's attributes. */
  readonly attributes: Readonly<Record<string, string>>;
}

type Attributes = { key: string; value: { text?: string; integer?: string } }[];
type WireSpan = Record<'traceId' | 'spanId' | 'parentId', Buffer> &
  Record<'name' | 'start' | 'end', string> & { attributes: Attributes; status: { code: number } };
interface Request {
  resourceSpans: { resource: { attributes: Attributes }; scopeSpans: { spans: WireSpan[] }[] }[];
}

const definition = loadSync(fileURLToPath(new URL('trace.proto', import.meta.url)), {
  longs: String,
  defaults: true,
});

/** Starts a collector that is closed after the test. */
export async function startCollector(): Promise<{
  endpoint: string;
  bodies: Buffer[];
  spans(): ReceivedSpan[];
}> {
  const bodies: Buffer[] = [];
  const server = createServer(async (request, response) => {
    const body = await buffer(request);
    if (request.url === '/v1/traces') bodies.push(body);
    else response.statusCode = 404;
    response.end();
  });
  const port = await listenAnywhere(server, '127.0.0.1');
  return { endpoint: `http://127.0.0.1:${port}`, bodies, spans: () => bodies.flatMap(decode) };
}

function decode(body: Buffer): ReceivedSpan[] {
  const request = (definition.Collector as ServiceDefinition).Export?.requestDeserialize(body) as Request;
  return request.resourceSpans.flatMap(({ resource, scopeSpans }) =>
    scopeSpans
      .flatMap(({ spans }) => spans)
      .map((span) => ({
        traceId: span.traceId.toString('hex'),
        id: span.spanId.toString('hex'),
        parentId: span.parentId.toString('hex'),
        name: span.name,
        start: BigInt(span.start),
        end: BigInt(span.end),
        failed: span.status.code === 2,
        attributes: Object.fromEntries(
          [...resource.attributes, ...span.attributes].map(({ key, value }) => [
            key,
            value.text ?? value.integer ?? '',
          ]),
        ),
      })),
  );
}
