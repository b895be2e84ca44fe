// Definitions that the two programs of the `site` benchmark's floor share.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { MethodDefinition } from '@grpc/grpc-js';
import { siteDirectories } from '../../../cli/site/file-table.ts';
import { useGroups } from '../../../shared/tls/groups.ts';
import type { Site } from './site.ts';

export interface FloorPlan extends Pick<Site, 'directory' | 'ports'> {
  readonly groups: readonly string[];
  readonly nodes: number;
}

export interface FloorEvent {
  readonly type: number;
  readonly identity: string;
  readonly certificateSha256: string;
}

/** Stand-ins for WatchNodes and SetBindings. */
export const floorService = {
  watch: jsonMethod<object, FloorEvent>('/floor/Watch', true),
  bind: jsonMethod<object, object>('/floor/Bind', false),
};

function jsonMethod<Req, Res>(path: string, responseStream: boolean): MethodDefinition<Req, Res> {
  const serialize = (value: unknown) => Buffer.from(JSON.stringify(value));
  const deserialize = (bytes: Buffer) => JSON.parse(bytes.toString());
  return {
    path,
    requestStream: false,
    responseStream,
    requestSerialize: serialize,
    requestDeserialize: deserialize,
    responseSerialize: serialize,
    responseDeserialize: deserialize,
  };
}

/** Reads a program's plan and TLS files, and makes it exit with the benchmark. */
export function startFloor(service: string): FloorPlan & Record<'ca' | 'cert' | 'key', Buffer> {
  const plan: FloorPlan = JSON.parse(process.argv[2] ?? '');
  process.stdin.resume().on('end', () => process.exit());
  useGroups(plan.groups);
  const read = (name: string) =>
    readFileSync(join(plan.directory, siteDirectories.certificates, `${name}.pem`));
  return { ...plan, ca: read('ca'), cert: read(service), key: read(`${service}-key`) };
}
