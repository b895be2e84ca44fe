// Defines the methods and messages of grpc.health.v1. Loading its .proto file would keep a parser in every agent's memory.

import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import type { MethodDefinition } from '@grpc/grpc-js';

export const ServingStatus = { SERVING: 1, NOT_SERVING: 2, SERVICE_UNKNOWN: 3 } as const;

export type ServingStatus = (typeof ServingStatus)[keyof typeof ServingStatus];

export interface HealthRequest {
  /** Empty for the whole server. */
  readonly service: string;
}

export interface HealthResponse {
  readonly status: ServingStatus;
}

export interface HealthListResponse {
  readonly statuses: ReadonlyMap<string, HealthResponse>;
}

/** For servers only: it decodes requests and encodes responses. */
export const healthDefinition = {
  Check: method('Check', decodeRequest, encodeResponse),
  Watch: { ...method('Watch', decodeRequest, encodeResponse), responseStream: true },
  List: method('List', () => ({}), encodeListResponse),
} as const;

function method<Request, Response>(
  name: string,
  requestDeserialize: (bytes: Buffer) => Request,
  responseSerialize: (response: Response) => Buffer,
): MethodDefinition<Request, Response> {
  return {
    path: `/grpc.health.v1.Health/${name}`,
    requestStream: false,
    responseStream: false,
    requestDeserialize,
    responseSerialize,
    requestSerialize: rejectClient,
    responseDeserialize: rejectClient,
  };
}

function rejectClient(): never {
  throw new Error('a client cannot use this definition of the health service');
}

function decodeRequest(bytes: Buffer): HealthRequest {
  const reader = new BinaryReader(bytes);
  let service = '';
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    if (field === 1 && type === WireType.LengthDelimited) service = reader.string();
    else reader.skip(type, field);
  }
  return { service };
}

function encodeResponse({ status }: HealthResponse): Buffer {
  return Buffer.from(new BinaryWriter().tag(1, WireType.Varint).int32(status).finish());
}

function encodeListResponse({ statuses }: HealthListResponse): Buffer {
  const writer = new BinaryWriter();
  for (const [service, response] of statuses) {
    writer.tag(1, WireType.LengthDelimited).fork();
    writer.tag(1, WireType.LengthDelimited).string(service);
    writer.tag(2, WireType.LengthDelimited).bytes(encodeResponse(response));
    writer.join();
  }
  return Buffer.from(writer.finish());
}
