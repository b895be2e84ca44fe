// Computes the digest that identifies a configuration. The provisioner and the agent each compute it and
// compare the results.

import { createHash, type Hash } from 'node:crypto';
import type { ConfigureRequest, Directory, File } from '../gen/slipway/node/v1/node.ts';

/**
 * Returns the SHA-256 of the request, as specified on ConfigureRequest in node.proto.
 *
 * @returns 32 bytes
 */
export function configurationDigest(request: ConfigureRequest): Buffer {
  const hash = createHash('sha256');
  addBytes(hash, Buffer.from(request.configurationJson));
  addBytes(hash, Buffer.from(request.keyPem));
  addBytes(hash, Buffer.from(request.certificatePem));
  addBytes(hash, Buffer.from(request.caPem));
  addBytes(hash, Buffer.from(request.sslDir));
  addBytes(hash, request.nodeEcdhPublic);
  addBytes(hash, request.provisionerEcdhPublic);
  addBytes(hash, Buffer.from(request.serverJwt));
  addMap(hash, request.actionPolicies);
  addMap(hash, request.opaPolicies);
  const files = request.files?.items ?? [];
  const directories = request.directories?.items ?? [];
  // Empty lists at the end add nothing, so agents that predate them compute the same digest.
  const lists = [files, directories, (request.namedKeys?.items ?? []).concat(request.tlsKey ?? [])];
  const last = lists.findLastIndex((list) => list.length > 0);
  for (const list of lists.slice(0, last + 1)) addEntries(hash, list);
  if (request.secrets) addBytes(hash, request.secrets.salt);
  if (request.managedJson !== undefined) addBytes(hash, Buffer.from(request.managedJson));
  return hash.digest();
}

function addEntries(hash: Hash, entries: readonly (File | Directory)[]): void {
  hash.update(number(entries.length));
  for (const entry of entries) {
    const { path, mode, owner, group } = entry;
    addBytes(hash, Buffer.from(path));
    if ('content' in entry) addBytes(hash, entry.content);
    addBytes(hash, Buffer.from(mode === undefined ? '' : mode.toString(8).padStart(4, '0')));
    addBytes(hash, Buffer.from(owner));
    addBytes(hash, Buffer.from(group));
  }
}

function addBytes(hash: Hash, bytes: Uint8Array): void {
  hash.update(number(bytes.length)).update(bytes);
}

function addMap(hash: Hash, map: Readonly<Record<string, string>>): void {
  const pairs = Object.entries(map).map(([key, value]) => [Buffer.from(key), Buffer.from(value)] as const);
  pairs.sort(([a], [b]) => Buffer.compare(a, b));
  hash.update(number(pairs.length));
  for (const [key, value] of pairs) {
    addBytes(hash, key);
    addBytes(hash, value);
  }
}

function number(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}
