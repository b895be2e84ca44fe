// A buf plugin that runs ts-proto, and makes its encoders treat a missing field as the default. ts-proto's own
// useOptionals=all option would also make the fields of decoded messages optional.

import { execFileSync } from 'node:child_process';
import { buffer } from 'node:stream/consumers';
import { fromBinary, toBinary } from '@bufbuild/protobuf';
import { CodeGeneratorResponseSchema } from '@bufbuild/protobuf/wkt';

const input = await buffer(process.stdin);
const output = execFileSync('node_modules/.bin/protoc-gen-ts_proto', { input, maxBuffer: 64 << 20 });
const response = fromBinary(CodeGeneratorResponseSchema, output);
for (const file of response.file) {
  file.content = file.content
    .replace(/if \((message\.\w+)(?=(?:\.length)? !== (?!undefined))/g, '$& !== undefined && $1')
    .replace(/for \(const v of message\.\w+/g, '$& ?? []')
    .replace(/Object\.entries\(message\.\w+/g, '$& ?? {}');
}
process.stdout.write(toBinary(CodeGeneratorResponseSchema, response));
