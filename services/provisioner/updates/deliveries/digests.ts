// Computes the keyed digest of each part of a configuration.

import { createHmac } from 'node:crypto';
import type { Identity } from '../../../../shared/model/identity.ts';
import { collectivesOf, minAbsoluteExp } from '../../content/tokens/server-claims.ts';
import { tlsIdOf, tlsRequestsOf } from '../../model/certificate-request.ts';
import type { Delivery } from '../../model/delivery.ts';
import {
  isManagedPart,
  kindOfPart,
  managedPartName,
  partNameOf,
  partNames,
  tooManyFiles,
} from '../../model/delivery.ts';
import type { HelperReply } from '../../model/helper.ts';

/** A path, its attributes as JSON data, and its content. */
type Part = readonly [path: string, attributes: unknown, content?: Buffer | string];

// Three deliveries with their inputs must fit in one value of the keyed store.
/**
 * A node's stored digests. Each file takes 24 bytes plus the length of its path.
 * @limit rollouts A plan shows whether the node changes, but not which files.
 */
const maxDigestsBytes = 54 * 1_024;

/** Returns 96 bits of an HMAC. The JSON text delimits itself, so it cannot run into the content. */
export function keyedDigest(
  key: string,
  attributes: readonly unknown[],
  content: Buffer | string = '',
): string {
  const hmac = createHmac('sha256', key).update(JSON.stringify(attributes)).update(content);
  return hmac.digest('base64url').slice(0, 16);
}

/** Returns the digests by path. If there are too many to store, one digest stands for all of them. */
export function digestsOf(
  key: string,
  identity: Identity,
  reply: HelperReply,
  hasServerToken: boolean,
): Delivery['digests'] {
  const byPath = new Map<string, string>();
  for (const [path, attributes, content] of partsOf(reply, hasServerToken)) {
    // A file can have the name of another part, and must not hide it.
    byPath.set(path, keyedDigest(key, [identity, path, attributes, byPath.get(path)], content));
  }
  if (Buffer.byteLength(JSON.stringify([...byPath])) <= maxDigestsBytes) return Object.fromEntries(byPath);
  return { [tooManyFiles]: keyedDigest(key, [...byPath.values()].sort()) };
}

function* partsOf(reply: HelperReply, hasServerToken: boolean): Generator<Part> {
  const { configuration, issueCertificate, serverClaims = {} } = reply;
  // A digest records whether its file holds a secret, so that moving a value into a secret causes an update.
  const secretPaths = new Set(reply.secrets?.paths);
  for (const { path, mode, owner, group, content } of reply.files)
    yield [path, [mode, owner, group, ...omitIfAllUnset(secretPaths.has(path))], content];
  for (const { path, mode, owner, group } of reply.directories) yield [`${path}/`, [mode, owner, group]];
  // Some languages print a map in a different order each time.
  if (configuration.size > 0)
    yield [
      'server.conf',
      [...configuration].sort(([a], [b]) => (a < b ? -1 : 1)),
      reply.secrets?.standardFiles ? 'secret' : '',
    ];
  for (const [name, content] of reply.actionPolicies) yield [`policies/${name}`, [], content];
  for (const [name, content] of reply.opaPolicies) yield [`opa/${name}`, [], content];
  for (const tls of tlsRequestsOf(issueCertificate)) {
    const { directory, names, lifetimeMs, owner, group, usage, paths, rsa } = tls;
    yield [
      partNameOf(tlsIdOf(tls)),
      [directory, names, lifetimeMs, owner, group, ...omitIfAllUnset(usage, paths?.key, paths?.ca, rsa)],
    ];
  }
  const ssh = issueCertificate?.ssh;
  if (ssh)
    yield [partNames.SSH_HOST_CERTIFICATE, [ssh.directory, ssh.lifetimeMs, ...omitIfAllUnset(ssh.names)]];
  // A helper signs a new certificate for each call, but a profile's changes only with an edit.
  if (reply.profile && (reply.certificate !== '' || reply.key))
    yield [partNames.HELPER_CERTIFICATE, reply.certificate, reply.key?.reveal() ?? ''];
  if (reply.ca !== '') yield [partNames.CA, [], reply.ca];
  if (reply.ssldir !== '') yield [partNames.SSL_DIRECTORY, reply.ssldir];
  const { services = {}, discovery, agent_release: release } = reply.managed ?? {};
  for (const [name, service] of Object.entries(services)) yield [managedPartName('service', name), service];
  if (discovery) yield [managedPartName('discovery', discovery.join(', ')), []];
  // The same archive at another URL changes nothing on a node.
  if (release)
    yield [managedPartName('agent release', release.version), [release.amd64?.sha256, release.arm64?.sha256]];
  if (!hasServerToken) return;
  const { ou = '', exp = minAbsoluteExp, pubSubjects = [], permissions = {} } = serverClaims;
  const granted = Object.entries(permissions).flatMap(([name, isGranted]) => (isGranted ? [name] : []));
  const lifetime = exp < minAbsoluteExp ? exp : undefined;
  yield [partNames.SERVER_TOKEN, [ou, lifetime, collectivesOf(reply), pubSubjects, granted.sort()]];
}

/** Optional attributes must not change the digests in stored deliveries that lack them. */
function omitIfAllUnset(...attributes: readonly unknown[]): readonly unknown[] {
  return attributes.some(Boolean) ? attributes : [];
}

/** Returns the paths of the files and directories, sorted. */
export function pathsOf(digests: Delivery['digests']): string[] {
  const others = new Set<string>(Object.values(partNames));
  return Object.keys(digests)
    .filter((path) => !others.has(path) && !kindOfPart(path) && !isManagedPart(path))
    .sort();
}

export function includesServerToken(digests: Delivery['digests']): boolean {
  return Object.hasOwn(digests, partNames.SERVER_TOKEN);
}
