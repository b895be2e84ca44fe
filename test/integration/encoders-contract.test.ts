// A program written for an earlier release omits every field that was added since.

import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { ServiceDefinition } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { GetHostResponse, type MessageFns } from '../../shared/gen/slipway/provisioner/v1/provisioner.ts';

const root = fileURLToPath(new URL('../../shared/gen/', import.meta.url));
const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'));
const modules: Record<string, object>[] = await Promise.all(files.map((file) => import(root + file)));
const exported = modules.flatMap((module) => Object.entries(module));

test('every message encodes missing fields like their defaults', () => {
  const messages = exported.filter((entry): entry is [string, MessageFns<object>] =>
    Object.hasOwn(entry[1], 'encode'),
  );
  expect(messages.length).toBeGreaterThan(200);
  for (const [name, message] of messages) {
    expect(message.encode(Object.freeze({})).finish(), name).toEqual(
      message.encode(message.create()).finish(),
    );
  }
});

test('every RPC serializes missing fields like their defaults', () => {
  const methods = exported
    .filter((entry): entry is [string, ServiceDefinition] => entry[0].endsWith('ServiceService'))
    .flatMap(([, service]) => Object.values(service));
  expect(methods.length).toBeGreaterThan(50);
  const empty = Buffer.alloc(0);
  for (const {
    path,
    requestSerialize,
    requestDeserialize,
    responseSerialize,
    responseDeserialize,
  } of methods) {
    expect(requestSerialize({}), path).toEqual(requestSerialize(requestDeserialize(empty)));
    expect(responseSerialize({}), path).toEqual(responseSerialize(responseDeserialize(empty)));
  }
});

test('nested messages can lack fields, and keep those that they have', () => {
  const partial = { host: { identity: 'n1' }, record: {}, runs: [{ runId: 'r1' }, {}] };
  const complete = GetHostResponse.create(partial);
  const bytes = GetHostResponse.encode(partial as GetHostResponse).finish();
  expect(bytes).toEqual(GetHostResponse.encode(complete).finish());
  expect(GetHostResponse.decode(bytes)).toEqual(complete);
});
