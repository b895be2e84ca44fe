// A buf plugin that runs ts-proto on enums without their prefixes. ts-proto's own removeEnumPrefix option shortens
// only the keys of a string enum, and the exported client needs short values such as 'RUN_FINISHED'.

import { execFileSync } from 'node:child_process';
import { buffer } from 'node:stream/consumers';
import { fromBinary, toBinary } from '@bufbuild/protobuf';
import { CodeGeneratorRequestSchema } from '@bufbuild/protobuf/wkt';

const request = fromBinary(CodeGeneratorRequestSchema, await buffer(process.stdin));
for (const { name, value: values } of request.protoFile.flatMap((file) => file.enumType)) {
  // buf lint requires this prefix on every value.
  const prefix = `${name.replace(/(?<=[a-z0-9])[A-Z]/g, '_$&').toUpperCase()}_`;
  for (const value of values) value.name = value.name.replace(prefix, '');
}
const input = toBinary(CodeGeneratorRequestSchema, request);
// Captures stderr, because ts-proto warns about every M option that ends in .ts. A failure still throws with that text.
const options = { input, maxBuffer: 64 << 20, stdio: 'pipe' } as const;
process.stdout.write(execFileSync('node_modules/.bin/protoc-gen-ts_proto', options));
