// A ProvisionerService client loaded from the .proto files at run time, so that the wire format is checked
// independently of the generated code.

import {
  credentials,
  loadPackageDefinition,
  type ServiceClientConstructor,
  type ServiceError,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { onTestFinished } from 'vitest';
import type { ProvisionerApp } from '../../services/provisioner/app.ts';
import { fromServiceError } from '../../shared/grpc/errors.ts';

/** A message with proto field names. Enums and 64-bit numbers are strings, and unset messages are null. */
// biome-ignore lint/suspicious/noExplicitAny: the message types are only known at run time
export type Message = any;

type Call = (request: object, callback: (error: ServiceError | null, response: Message) => void) => void;

const definition = loadSync(
  ['slipway/provisioner/v1/provisioner.proto', 'slipway/provisioner/v1/events.proto'],
  { includeDirs: ['proto'], keepCase: true, enums: String, longs: String, defaults: true, oneofs: true },
);

/**
 * Returns a function that calls a ProvisionerService RPC by name.
 * @throws RpcError
 */
export function contractClient(app: ProvisionerApp): (name: string, request?: object) => Promise<Message> {
  const packages = loadPackageDefinition(definition) as Message;
  const Client = packages.slipway.provisioner.v1.ProvisionerService as ServiceClientConstructor;
  const client = new Client(app.addresses.api ?? '', credentials.createInsecure());
  onTestFinished(() => client.close());
  const calls = client as unknown as Readonly<Record<string, Call>>;
  return (name, request = {}) =>
    new Promise((resolve, reject) => {
      const answered = (error: ServiceError | null, response: Message) =>
        error === null ? resolve(response) : reject(fromServiceError(error));
      calls[name]?.call(client, request, answered);
    });
}
