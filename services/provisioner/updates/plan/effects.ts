// Predicts an update's effects on a node: refused paths, the result for each dropped file or attribute, and the hooks that run.

import { posix } from 'node:path';
import {
  caName,
  certificateName,
  csrFile,
  csrKeyFile,
  privateKeyName,
  seedFile,
  serverTokenFile,
  sslFolder,
} from '../../../../shared/agent/state/layout.ts';
import { type ManagedSettings, servicePaths } from '../../../../shared/agent/state/managed-settings.ts';
import {
  type AttributeName,
  attributeNames,
  type EarlierAttribute,
  resetRule,
} from '../../../../shared/model/attribute-resets.ts';
import { type FileRules, fileId, isWithin, lacksUndo } from '../../../../shared/model/file-rules.ts';
import { credentialId, type Installation } from '../../../../shared/model/installation.ts';
import type { NodeDirectory } from '../../../../shared/model/node-files.ts';
import { plannedFiles } from '../../model/certificate-files.ts';
import { tlsIdOf, tlsRequestsOf } from '../../model/certificate-request.ts';
import { kindOfPart, managedPartName, partNameOf, partNames, tooManyFiles } from '../../model/delivery.ts';
import type { DeliveryMatch } from '../../model/delivery-match.ts';
import type { HelperInput, HelperReply } from '../../model/helper.ts';
import { keptCertificates, type UpdateContext } from '../../model/update-changes.ts';
import { pathsOf } from '../deliveries/digests.ts';

type Fate = 'deleted' | 'restored' | 'leftInPlace' | 'undetermined';

/** plan.proto documents the properties. */
export interface Effects
  extends Record<
    Fate | 'services' | 'possibleServices' | 'droppedServices' | 'servicesWithoutUndo',
    string[]
  > {
  readonly nodeHooks: boolean;
  readonly rulesKnown: boolean;
  readonly resets: { path: string; attribute: AttributeName; value: string }[];
  readonly resetsTruncated: true | undefined;
  readonly mayBlockPort: true | undefined;
}

export interface PlannedUpdate extends UpdateContext {
  readonly match: DeliveryMatch;
  readonly input: HelperInput;
  readonly installation: Installation | undefined;
  readonly managed?: ManagedSettings | undefined;
  /** Undefined for a helper's reply, which resets no attribute. */
  readonly profileReply?: Pick<HelperReply, 'files' | 'directories' | 'issueCertificate'> | undefined;
  readonly hasReconnectTimeout?: boolean;
  /** True if the node does not call home. */
  readonly isDialled?: boolean;
}

/** A file, or a directory with a trailing slash. */
interface Entry {
  /** As the configuration names it. */
  readonly path: string;
  /** Its key in the digests. */
  readonly part: string;
}

/** Returns the paths that the agent's settings do not allow, as far as it has reported them. */
export function refusedPaths(update: PlannedUpdate): string[] {
  const rules = rulesOf(update);
  if (rules === undefined) return [];
  // Without the node's report, an installed path may be allowed through a link.
  const accepted = entriesOf(update.installation?.origins ? undefined : update.match.installed, update);
  return [...entriesOf(update.next, update)]
    .filter(
      ([target]) =>
        !accepted.has(target) && (!isBelow(target, rules.allowed) || isBelow(target, rules.denied)),
    )
    .map(([, { path }]) => path)
    .sort();
}

/** Returns the effects of an update that is sent. */
export function effectsOf(update: PlannedUpdate): Effects {
  const { match, next, input, installation } = update;
  const { modifiedPaths = [], modifiedCount = 0 } = installation ?? {};
  const isListed = ![match.installed, next].some((each) => each?.digests[tooManyFiles]);
  const rules = isListed ? rulesOf(update) : undefined;
  const before = entriesOf(isListed ? match.installed : undefined, update);
  const after = entriesOf(next, update);
  const dropped = [...before]
    .filter(([target]) => !after.has(target))
    .map(([target, { path }]) => ({ target, path, fate: fateOf(target, after, update) }));
  const withFate = (fate: Fate, key: 'path' | 'target' = 'path') =>
    dropped.flatMap((each) => (each.fate === fate ? each[key] : [])).sort();

  const kept = keptCertificates(match, update).map(credentialId).map(partNameOf);
  const isWritten = (target: string, { part }: Entry) => {
    const kind = kindOfPart(part);
    const isSupplied = kind === 'HELPER_CERTIFICATE' && part in next.digests && !input.csr;
    if (kind && !isSupplied) return !kept.includes(part);
    return (
      !before.has(target) ||
      match.installed?.digests[part] !== next.digests[part] ||
      modifiedPaths.includes(target)
    );
  };
  const isRedefined = (name: string) => {
    const part = managedPartName('service', name);
    return part in next.digests && match.installed?.digests[part] !== next.digests[part];
  };
  const ownersOf = (targets: readonly string[]) =>
    (rules?.services ?? [])
      .filter(
        ({ name, paths }) => owns(paths, targets) || (isRedefined(name) && owns(paths, [...after.keys()])),
      )
      .map(({ name }) => name);
  const written = [...after].flatMap(([target, entry]) => (isWritten(target, entry) ? target : []));
  const resets = resetsOf(update, after);
  const services = ownersOf([
    ...written,
    ...resets.map(({ path }) => path),
    ...withFate('deleted', 'target'),
    ...withFate('restored', 'target'),
  ]);
  const mayBeEdited = !installation || modifiedCount > modifiedPaths.length ? after.keys() : [];
  const possible = ownersOf([...mayBeEdited, ...withFate('undetermined', 'target')]);
  // A delivery does not keep its services' paths, so a dropped or redefined one may have owned any of the old files.
  const changesOldFile =
    dropped.some(({ fate }) => fate !== 'leftInPlace') || written.some((target) => before.has(target));
  const formerServices = Object.entries(match.installed?.digests ?? {})
    .filter(([part, digest]) => next.digests[part] !== digest)
    .flatMap(([part]) => /^\(service (.+)\)$/.exec(part)?.[1] ?? []);
  const possibleServices = [...new Set([...possible, ...(changesOldFile ? formerServices : [])])].filter(
    (name) => !services.includes(name),
  );
  const nodeHooks = rules?.nodeHooks ?? false;
  const mayRunHooks = nodeHooks || services.length > 0 || possibleServices.length > 0;
  return {
    deleted: withFate('deleted'),
    restored: withFate('restored'),
    leftInPlace: withFate('leftInPlace'),
    undetermined: withFate('undetermined'),
    resets: resets.map(({ path, attribute, value }) => ({
      path: (after.get(path) ?? before.get(path))?.path ?? path,
      attribute,
      value: formatValue(attribute, value),
    })),
    resetsTruncated: update.profileReply && installation?.earlierAttributes?.truncated ? true : undefined,
    services,
    possibleServices,
    droppedServices: formerServices.filter((name) => !(managedPartName('service', name) in next.digests)),
    nodeHooks,
    rulesKnown: rules !== undefined,
    mayBlockPort: update.isDialled && mayRunHooks ? true : undefined,
    servicesWithoutUndo: newWithoutUndo(update, rules, [...before.keys()]).filter((name) =>
      services.includes(name),
    ),
  };
}

/** Returns the reported attributes that the update resets, sorted by their location on the node. */
function resetsOf(update: PlannedUpdate, after: ReadonlyMap<string, Entry>): EarlierAttribute[] {
  const { profileReply: reply, installation } = update;
  if (reply === undefined || installation?.earlierAttributes === undefined) return [];
  const locate = locator(update);
  const setBy = (entry: NodeDirectory) => attributeNames.filter((name) => (entry[name] ?? '') !== '');
  // The agent itself sets these two attributes of each standard file.
  const configured = new Map<string, AttributeName[]>(
    [...after.keys()].map((target) => [target, ['mode', 'owner']]),
  );
  for (const file of [...reply.files, ...plannedFiles(reply.issueCertificate)])
    configured.set(locate(file.path), setBy(file));
  for (const directory of reply.directories) configured.set(`${locate(directory.path)}/`, setBy(directory));
  const order = ({ path, attribute }: EarlierAttribute) => `${path}\0${attributeNames.indexOf(attribute)}`;
  return installation.earlierAttributes.items
    .filter(resetRule(configured))
    .filter(({ path }) => !path.endsWith('/') || fateOf(path, after, update) !== 'deleted')
    .sort((a, b) => (order(a) < order(b) ? -1 : 1));
}

function formatValue(attribute: AttributeName, value: number | undefined): string {
  if (value === undefined) return '';
  return attribute === 'mode' ? value.toString(8).padStart(4, '0') : String(value);
}

/** A service that the node has run before is undone by activating it with its old files. */
function newWithoutUndo(
  { hasReconnectTimeout, input, match }: PlannedUpdate,
  rules: FileRules | undefined,
  installedPaths: readonly string[],
): string[] {
  if (!hasReconnectTimeout || rules === undefined) return [];
  const ownNames = input.inventory.fileRules?.services.map(({ name }) => name) ?? [];
  const wasDefined = (name: string) =>
    ownNames.includes(name) || match.installed?.digests[managedPartName('service', name)] !== undefined;
  return rules.services
    .filter((service) => service.lacksUndo)
    .filter(({ name, paths }) => !wasDefined(name) || !owns(paths, installedPaths))
    .map(({ name }) => name);
}

/** Returns the agent's own rules, with the services that the update sends to a managed node. */
function rulesOf(update: PlannedUpdate): FileRules | undefined {
  const { fileRules: rules } = update.input.inventory;
  const { services: sent } = update.managed ?? {};
  if (rules === undefined || sent === undefined) return rules;
  const locate = locator(update);
  const withHooks = Object.entries(sent).filter(([, { activate, check }]) => activate ?? check);
  return {
    ...rules,
    allowed: rules.allowed.concat(servicePaths(update.managed).map(locate)),
    services: rules.services
      .filter(({ name }) => !Object.hasOwn(sent, name))
      .concat(
        withHooks.map(([name, service]) => ({
          name,
          paths: service.paths.map(locate),
          lacksUndo: lacksUndo(service),
        })),
      ),
  };
}

/** Returns a function that makes a path absolute, and follows the symbolic links that the node has reported. */
function locator({ input, installation }: PlannedUpdate): (path: string) => string {
  const { configDir = '/(config_dir)', links = [] } = input.inventory.fileRules ?? {};
  const targets = new Map(
    links.concat(installation?.origins?.links ?? []).map(({ path, target }) => [path, target]),
  );
  const follow = (parent: string, name: string) =>
    targets.get(posix.join(parent, name)) ?? posix.join(parent, name);
  return (path) => {
    const absolute = posix.resolve('/', configDir, path);
    return targets.size > 0 ? absolute.split('/').reduce(follow, '/') : absolute;
  };
}

function fateOf(target: string, after: ReadonlyMap<string, Entry>, update: PlannedUpdate): Fate {
  const { input, installation } = update;
  // The node has created this key, and keeps it without a token.
  if (target === locator(update)(seedFile)) return 'leftInPlace';
  // A directory is removed only if a file takes its place.
  if (target.endsWith('/'))
    return [...after.keys()].some((file) => target.startsWith(`${file}/`)) ? 'deleted' : 'leftInPlace';
  const origins = input.inventory.fileRules && installation?.origins;
  if (origins === undefined) return 'undetermined';
  if (origins.restorable.includes(fileId(target))) return 'restored';
  return origins.permanent.includes(fileId(target)) ? 'leftInPlace' : 'deleted';
}

/** Returns the entries of a configuration by their location on the node. */
function entriesOf(delivery: UpdateContext['next'] | undefined, update: PlannedUpdate): Map<string, Entry> {
  const { input, match } = update;
  const entries = new Map<string, Entry>();
  if (delivery === undefined) return entries;
  const { digests, credentials } = delivery;
  const locate = locator(update);
  const add = (part: string, ...paths: string[]) => {
    for (const path of paths) {
      const target = locate(path.replace(/^opa\/(?=[^/]+\.rego$)/, 'policies/rego/'));
      entries.set(path.endsWith('/') ? `${target}/` : target, { path, part });
    }
  };
  for (const path of pathsOf(digests)) add(path, path);
  const ssh = credentials.issueCertificate?.ssh;
  for (const tls of tlsRequestsOf(credentials.issueCertificate))
    add(partNameOf(tlsIdOf(tls)), ...plannedFiles({ tls }).map(({ path }) => path));
  const reported = match.credentials.find(({ kind }) => kind === 'SSH_HOST_CERTIFICATE')?.path;
  for (const { path } of plannedFiles(ssh && { ssh }))
    add(partNames.SSH_HOST_CERTIFICATE, posix.join(path, '..', posix.basename(reported ?? path)));
  if (digests[partNames.SERVER_TOKEN]) add(partNames.SERVER_TOKEN, serverTokenFile, seedFile);
  const sslDir = input.csr?.sslDir || credentials.ssldir || input.key?.directory || sslFolder;
  if (digests[partNames.CA]) add(partNames.CA, posix.join(sslDir, caName));
  if (input.csr) add(partNames.HELPER_CERTIFICATE, csrKeyFile, csrFile);
  if (credentials.helperSigns)
    add(
      partNames.HELPER_CERTIFICATE,
      posix.join(sslDir, certificateName),
      posix.join(sslDir, privateKeyName),
    );
  return entries;
}

/** Returns true if one of the targets is a file below a service's paths. */
function owns(paths: readonly string[], targets: readonly string[]): boolean {
  return targets.some((target) => !target.endsWith('/') && isBelow(target, paths));
}

function isBelow(target: string, directories: readonly string[]): boolean {
  return directories.some((directory) => isWithin(target, directory));
}
