// Serves gRPC reflection for tools such as grpcurl. It uses the descriptors built by buf, because clients
// reject those from proto-loader, which omit imports and rename types.

import { fromBinary, toBinary } from '@bufbuild/protobuf';
import { type FileDescriptorProto, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import type { Server, ServiceDefinition } from '@grpc/grpc-js';
import { ReflectionService } from '@grpc/reflection';
import { service as healthService } from 'grpc-health-check';
import { descriptorSet } from '../descriptors.ts';
import type { OpenCalls } from './open-calls.ts';
import { serviceName } from './service-name.ts';

/** The v1 or v1alpha reflection service. */
interface ReflectionVersion {
  readonly definition: ServiceDefinition;
  readonly implementation: object;
}

/**
 * Keyed by the list of service names. Building reflection takes milliseconds and about 0.5 MB, and a swarm
 * runs thousands of servers.
 */
const cache = new Map<string, readonly ReflectionVersion[]>();

/**
 * Registers v1 and v1alpha reflection for the given services.
 *
 * @returns the definitions of the reflection services
 */
export function addReflection(
  server: Server,
  calls: OpenCalls,
  definitions: readonly ServiceDefinition[],
): ServiceDefinition[] {
  const services = definitions.map(serviceName);
  const versions = cache.getOrInsertComputed(services.join(), () => buildReflection(services));
  for (const { definition, implementation } of versions) {
    server.addService(definition, calls.track(implementation));
  }
  return versions.map(({ definition }) => definition);
}

function buildReflection(services: string[]): readonly ReflectionVersion[] {
  const file = [...descriptorSet().file, healthFile()];
  const fileDescriptorProtos = file.map((each) => Buffer.from(toBinary(FileDescriptorProtoSchema, each)));
  // The library expects proto-loader output, but reads only the descriptors from it.
  const format = 'Protocol Buffer 3 EnumDescriptorProto' as const;
  const descriptors = { format, type: {}, fileDescriptorProtos };
  const versions: ReflectionVersion[] = [];
  new ReflectionService({ descriptors }, { services }).addToServer({
    addService: (definition, implementation) => versions.push({ definition, implementation }),
  });
  return versions;
}

/** Returns the health library's descriptor, with the type and map entry names that protoc would give it. */
function healthFile(): FileDescriptorProto {
  const [bytes = new Uint8Array()] = healthService.Check?.requestType.fileDescriptorProtos ?? [];
  const file = fromBinary(FileDescriptorProtoSchema, bytes);
  file.name = 'grpc/health/v1/health.proto';
  for (const message of file.messageType) {
    const names = new Map<string, string>([['HealthCheckResponse', 'HealthCheckResponse']]);
    for (const { name } of message.enumType) names.set(name, `${message.name}.${name}`);
    for (const entry of message.nestedType) {
      names.set(entry.name, `${message.name}.${entry.name}Entry`);
      entry.name += 'Entry';
    }
    for (const field of [message, ...message.nestedType].flatMap((type) => type.field)) {
      field.jsonName = field.name;
      if (field.typeName !== '') field.typeName = `.${file.package}.${names.get(field.typeName)}`;
    }
  }
  return file;
}
