// Finds profiles that are valid, but that trust a node too much or have no effect.

import type { CertificateSettings } from '../../model/certificate-settings.js';
import type { Profile } from './profile-set.js';
import type { Match, ProfileSettings } from './schema.js';

/** The provisioner's features that profiles depend on. */
export interface SiteFeatures {
  readonly jwt: boolean;
  readonly ed25519: boolean;
  readonly upgrades: boolean;
  readonly nodeCa: boolean;
  readonly sshCa: boolean;
}

export function siteFeatures(config: {
  readonly features: Omit<SiteFeatures, 'nodeCa' | 'sshCa'>;
  readonly certificates: CertificateSettings;
}): SiteFeatures {
  const { ca_cert, vault, ssh_ca_key } = config.certificates;
  return {
    ...config.features,
    nodeCa: (ca_cert ?? vault.url) !== undefined,
    sshCa: ssh_ca_key !== undefined,
  };
}

/** The keys that are used together with refuse, defer or shutdown. */
const actionKeys = ['name', 'match', 'refuse', 'defer', 'shutdown', 'retry_after', 'msg'];

/** Each warning starts with the profile's file and line. */
export function profileWarnings(profiles: readonly Profile[], features: SiteFeatures | undefined): string[] {
  const last = profiles.findIndex(({ settings }) => matchesEveryNode(settings.match));
  return profiles.flatMap((profile, index) => {
    const hidden = `is never used, because ${profiles[last]?.settings.name} matches every node first`;
    const warnings = last !== -1 && index > last ? [hidden] : warningsOf(profile, features);
    return warnings.map(
      (warning) => `${profile.locate([])}: the profile ${profile.settings.name} ${warning}`,
    );
  });
}

function warningsOf({ settings, hasReportedNames }: Profile, features: SiteFeatures | undefined): string[] {
  const { match, certificate, ssh_host_certificate: ssh } = settings;
  const hasAction = [settings.refuse, settings.defer, settings.shutdown].some((each) => each !== undefined);
  const unused = hasAction ? Object.keys(settings).filter((key) => !actionKeys.includes(key)) : [];
  const isVouchedFor = (match.data ?? match.extensions ?? match.tpm) !== undefined;
  const lacks = (feature: keyof SiteFeatures, key: keyof ProfileSettings) =>
    features?.[feature] === false &&
    settings[key] !== undefined &&
    `has ${key}, which is ignored because features.${feature} is off`;
  return [
    (match.facts ?? match.labels) !== undefined &&
      !isVouchedFor &&
      allowsAnyName(match) &&
      'is selected only by facts or labels, and a node can report anything; also match identity, data or extensions',
    hasReportedNames &&
      "takes a certificate's names from facts or labels, and a node can report anything; use identity or data",
    Boolean(certificate ?? ssh) &&
      !hasAction &&
      !isVouchedFor &&
      !match.identity?.every(hasFixedDomain) &&
      'issues certificates for a name that the node chooses; match a data row, a token extension or a fixed domain such as "*.example.net"',
    unused.length > 0 && `does not configure the node, so it ignores ${unused.join(', ')}`,
    features?.jwt === false &&
      match.extensions !== undefined &&
      'never matches, because extensions need features.jwt',
    features?.nodeCa === false &&
      certificate !== undefined &&
      !hasAction &&
      'fails for every node, because there is no node CA; set certificates.ca_cert and ca_key, or certificates.vault',
    features?.sshCa === false &&
      Boolean(ssh) &&
      !hasAction &&
      'fails for every node, because certificates.ssh_ca_key is not set',
    lacks('upgrades', 'upgrade'),
    lacks('ed25519', 'server_claims'),
  ].filter((warning) => warning !== false);
}

function allowsAnyName({ identity }: Match): boolean {
  return identity?.some((glob) => /^[*?.]*\*[*?.]*$/.test(glob)) ?? true;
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
