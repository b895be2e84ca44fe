// Finds profiles that are valid, but that trust a node too much or have no effect.

import { parseIdentity } from '../../../../shared/model/identity.ts';
import { matchesNamePattern } from '../../../../shared/model/name-pattern.ts';
import { isOldRelease, oldestRelease } from '../../../../shared/model/oldest-release.ts';
import type { NodeKeysMode } from '../../model/binding.ts';
import type { CertificateSettings } from '../../model/certificate-settings.ts';
import type { Profile, ProfileSet } from './profile-set.ts';
import type { ParsedProfiles } from './profiles-file.ts';
import { shadowingProfiles } from './reachability.ts';
import { hasAction, type Match, type ProfileSettings } from './schema.ts';

/** The provisioner's features that profiles depend on. */
export interface SiteFeatures {
  readonly jwt: boolean;
  readonly ed25519: boolean;
  readonly upgrades: boolean;
  readonly nodeCa: boolean;
  readonly sshCa: boolean;
  readonly nodeKeys?: boolean;
  readonly vault?: boolean;
  /** The names of the join rules. */
  readonly joinRules?: readonly string[];
}

export function siteFeatures(config: {
  readonly features: Omit<SiteFeatures, 'nodeCa' | 'sshCa'>;
  readonly certificates: CertificateSettings;
  readonly node_keys: NodeKeysMode;
  readonly join: readonly { readonly name: string }[];
}): SiteFeatures {
  const { ca_cert, vault, ssh_ca_key } = config.certificates;
  return {
    ...config.features,
    nodeKeys: config.node_keys !== 'off',
    joinRules: config.join.map(({ name }) => name),
    nodeCa: (ca_cert ?? vault.url) !== undefined,
    vault: vault.url !== undefined,
    sshCa: ssh_ca_key !== undefined,
  };
}

const maxUnusedParts = 100;

/** The keys that are used together with refuse, defer or shutdown. */
const actionKeys = ['name', 'match', 'refuse', 'defer', 'shutdown', 'retry_after', 'msg', 'vars', 'include'];

/** Each warning starts with the profile's file and line. */
export function profileWarnings(set: ProfileSet, features: SiteFeatures | undefined): string[] {
  const { profiles } = set;
  const last = profiles.findIndex(({ settings }) => matchesEveryNode(settings.match));
  const shadowing = shadowingProfiles(set);
  return profiles.flatMap((profile, index) => {
    const earlier = shadowing[index]?.join(' or ');
    const cause =
      last !== -1 && index > last
        ? `${profiles[last]?.settings.name} matches every node first`
        : earlier &&
          `${earlier} matches each of its nodes first; move it up, and share settings through parts`;
    const warnings = cause ? [`is never used, because ${cause}`] : warningsOf(profile, features);
    return warnings.map(
      (warning) => `${profile.locate([])}: the profile ${profile.settings.name} ${warning}`,
    );
  });
}

/** A part's templates are checked only with the profiles that include it. */
export function unusedParts({ settings: { parts = {}, profiles }, locate }: ParsedProfiles): string[] {
  const included = new Set(profiles.flatMap(({ include = [] }) => include));
  return Object.keys(parts)
    .filter((name) => !included.has(name))
    .slice(0, maxUnusedParts)
    .map((name) => `${locate(['parts', name])}: no profile includes the part ${name}`);
}

/** Returns true if only unverified values decide the match. */
export function isSelectedByNode(match: Match): boolean {
  return (match.facts ?? match.labels) !== undefined && !isVouchedFor(match) && allowsAnyName(match);
}

/** Returns true if unverified values decide among all the names of a domain, as with `*.example.net` and a label. */
function isSelectedWithinDomain(match: Match): boolean {
  const hosts = match.identity?.map((glob) => glob.split('.', 1)[0] ?? '');
  return hosts !== undefined && isSelectedByNode({ ...match, identity: hosts });
}

function isVouchedFor({ data, extensions, tpm, join }: Match): boolean {
  return (data ?? extensions ?? tpm ?? join) !== undefined;
}

function warningsOf(
  { settings, hasReportedNames, secretUse, selectableSecrets }: Profile,
  features: SiteFeatures | undefined,
): string[] {
  const { match, certificate = settings.certificates?.[0], ssh_host_certificate: ssh } = settings;
  const configures = !hasAction(settings);
  const unused = configures ? [] : Object.keys(settings).filter((key) => !actionKeys.includes(key));
  const unreadable = settings.files?.find(
    ({ owner, group, mode }, index) => secretUse.files.has(index) && group && !owner && !mode,
  );
  const selectable = selectableSecrets.find(
    (name) =>
      parseIdentity(name) === name &&
      (match.identity?.some((glob) => matchesNamePattern(glob, name)) ?? true),
  );
  const unknownRule = match.join?.find((name) => features?.joinRules?.includes(name) === false);
  const lacks = (feature: keyof SiteFeatures, key: keyof ProfileSettings) =>
    features?.[feature] === false &&
    settings[key] !== undefined &&
    `has ${key}, which is ignored because features.${feature} is off`;
  return [
    isSelectedByNode(match) &&
      'is selected only by facts or labels, and a node can report anything; also match identity, data, extensions or join',
    configures &&
      settings.secrets !== undefined &&
      isSelectedWithinDomain(match) &&
      'gives its secrets to any node of a domain that reports the right facts or labels; also match data, extensions or join, or narrow identity',
    selectable !== undefined &&
      `uses secrets[identity], so a node named ${selectable} would get that secret as its own; put the nodes' secrets in a directory, as NAME/IDENTITY`,
    hasReportedNames &&
      "takes a certificate's names from facts or labels, and a node can report anything; use identity or data",
    Boolean(certificate ?? ssh) &&
      configures &&
      !isVouchedFor(match) &&
      !match.identity?.every(hasFixedDomain) &&
      'issues certificates for a name that the node chooses; match a data row, a token extension, a join rule or a fixed domain such as "*.example.net"',
    unused.length > 0 && `does not configure the node, so it ignores ${unused.join(', ')}`,
    features?.jwt === false &&
      match.extensions !== undefined &&
      'never matches, because extensions need features.jwt',
    unknownRule !== undefined &&
      `matches the join rule ${unknownRule}, which the provisioner's settings do not have`,
    features?.nodeCa === false &&
      certificate !== undefined &&
      configures &&
      'fails for every node, because there is no node CA; set certificates.ca_cert and ca_key, or certificates.vault',
    features?.vault === true &&
      [settings.certificate, ...(settings.certificates ?? [])].some((each) =>
        /^(?:server|client)$/i.test(each?.usage ?? ''),
      ) &&
      configures &&
      "sets usage, but Vault's role decides it, and issuing fails if they differ; remove usage",
    features?.sshCa === false &&
      Boolean(ssh) &&
      configures &&
      'fails for every node, because certificates.ssh_ca_key is not set',
    features?.nodeKeys === false &&
      settings.secrets !== undefined &&
      configures &&
      'cannot deliver its secrets, because node_keys is off',
    unreadable !== undefined &&
      `gives ${unreadable.path} a group that cannot read it, because a file with a secret has mode 0600; set mode: 0640`,
    isOldRelease(settings.agent_release?.version ?? '') &&
      configures &&
      `fails for every node, because its agent_release is older than ${oldestRelease}`,
    lacks('upgrades', 'upgrade'),
    lacks('ed25519', 'server_claims'),
  ].filter((warning) => warning !== false);
}

function allowsAnyName({ identity }: Match): boolean {
  return (
    identity?.some((glob) => /^[*?.]*\*[*?.]*$/.test(glob.replaceAll(/\[[^\]]*-[^\]]*\]/g, '?'))) ?? true
  );
}

function matchesEveryNode({ identity = [], ...others }: Match): boolean {
  return Object.keys(others).length === 0 && identity.some((glob) => /^\*+$/.test(glob));
}

/** The commonest public suffixes alone do not count. */
function hasFixedDomain(glob: string): boolean {
  const literalEnd = /[^*?\]]*$/.exec(glob)?.[0] ?? '';
  const domain = /\.(.+)/.exec(literalEnd)?.[1];
  return (
    literalEnd === glob ||
    (domain !== undefined && !/^(?:com|net|org|(?:(?:com?|org|net|ac)\.)?[a-z]{2})$/i.test(domain))
  );
}
