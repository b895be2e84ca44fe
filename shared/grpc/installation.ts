// Converts installations and check-ins between their wire and domain types. Bad values are dropped instead of
// rejected, because a damaged file must not keep its node from checking in.

import type { CheckIn as WireCheckIn } from '../gen/slipway/discovery/v1/registry.ts';
import * as wire from '../gen/slipway/node/v1/installation.ts';
import { boundEarlierAttributes } from '../model/attribute-resets.ts';
import type { CheckIn } from '../model/check-in.ts';
import { fileOriginsSchema } from '../model/file-rules.ts';
import { parseRunId } from '../model/identity.ts';
import {
  type Credential,
  type CredentialList,
  credentialKinds,
  credentialStates,
  type Installation,
  maxModifiedPaths,
  maxNamedCertificates,
  maxUnstoppedServices,
  serviceProblems,
  type UnstoppedService,
} from '../model/installation.ts';
import { clip } from '../text.ts';
import { maxTimestampMs, optionalTimestamp, toTimestamp } from './time.ts';

/** An edited file's path, or a service's name or message, in a check-in. @limit agent It is truncated. */
const maxTextBytes = 200;
const maxBytes = { path: 4_096, name: 1_024, digest: 64, installationInCheckIn: 4_096 };

/** Omits an installation that could make the report too large. The provisioner then fetches it. */
export function toWireCheckIn({ updateRunId, trustedCas, ...rest }: CheckIn): WireCheckIn {
  const details = rest.installation && toWireInstallation(rest.installation);
  const fits = details && wire.Installation.encode(details).finish().length <= maxBytes.installationInCheckIn;
  return {
    ...rest,
    updateRunId: updateRunId ?? '',
    trustedCas: [...trustedCas],
    installation: fits ? details : undefined,
  };
}

export function toWireInstallation(installation: Installation): wire.Installation {
  return {
    ...installation,
    credentials: installation.credentials.map(toWireCredential),
    modifiedPaths: installation.modifiedPaths.map((path) => clean(path, maxTextBytes)),
    unstoppedServices: boundedServices(installation.unstoppedServices ?? []),
  };
}

/** Returns undefined if there are none. */
export function toWireServiceProblems(
  services: readonly UnstoppedService[] = [],
): wire.ServiceProblems | undefined {
  return services.length === 0 ? undefined : { services: boundedServices(services) };
}

/** Returns undefined if there are none. The result is bounded, and has no control character. */
export function fromWireServiceProblems(message?: wire.ServiceProblems): UnstoppedService[] | undefined {
  return message?.services.length ? boundedServices(message.services) : undefined;
}

function boundedServices(services: readonly wire.UnstoppedService[]): UnstoppedService[] {
  return services.slice(-maxUnstoppedServices).map(({ name, runId, message, problem }) => ({
    name: clean(name, maxTextBytes),
    runId: clean(runId, maxBytes.digest),
    message: clean(message, maxTextBytes),
    problem: serviceProblems.find((known) => known === problem),
  }));
}

function toWireCredential(credential: Credential): wire.Credential {
  const { kind, state, path = '', issuer = '', authority = '', terms = '' } = credential;
  return {
    kind: wire.CredentialKind[kind],
    state: wire.CredentialState[state],
    path,
    notBefore: optionalTimestamp(credential.notBefore),
    issuedAt: optionalTimestamp(credential.issuedAt),
    expiresAt: optionalTimestamp(credential.expiresAt),
    issuer: clean(issuer, maxTextBytes),
    authority,
    terms,
    name: credential.name,
    keyPath: credential.keyPath,
    caPath: credential.caPath,
  };
}

/** Returns undefined if the message is absent or has no valid ID. The result is bounded, and has no control character. */
export function fromWireInstallation(message: wire.Installation | undefined): Installation | undefined {
  const configurationId = message && parseRunId(message.configurationId);
  if (message === undefined || configurationId === undefined) return undefined;
  const modifiedPaths = message.modifiedPaths
    .slice(0, maxModifiedPaths)
    .map((path) => clean(path, maxTextBytes));
  const unstoppedServices = boundedServices(message.unstoppedServices);
  return {
    configurationId,
    credentials: distinct(message.credentials, ({ name }) => name).map((each) => ({
      kind: each.kind,
      ...(each.name && { name: clean(each.name, maxBytes.name) }),
      state: credentialStates.find((state) => wire.CredentialState[state] === each.state) ?? 'EDITED',
      path: clean(each.path, maxBytes.path),
      ...(each.keyPath && { keyPath: clean(each.keyPath, maxBytes.name) }),
      ...(each.caPath && { caPath: clean(each.caPath, maxBytes.name) }),
      notBefore: timeOf(each.notBefore),
      issuedAt: timeOf(each.issuedAt ?? each.notBefore),
      expiresAt: timeOf(each.expiresAt),
      issuer: clean(each.issuer, maxTextBytes) || undefined,
      authority: fromWireDigest(each.authority),
      terms: fromWireDigest(each.terms),
    })),
    modifiedPaths,
    modifiedCount: Math.max(message.modifiedCount, modifiedPaths.length),
    origins: fileOriginsSchema.parse(message.origins),
    earlierAttributes: boundEarlierAttributes(
      message.earlierAttributes?.items ?? [],
      message.earlierAttributes?.truncated,
    ),
    ...(unstoppedServices.length > 0 && { unstoppedServices }),
  };
}

/** Bounds an opaque digest. Returns undefined if it is empty. */
export function fromWireDigest(text: string | undefined): string | undefined {
  return text ? clean(text, maxBytes.digest) : undefined;
}

export function toWireCredentialList({ sent, keptPaths, sentAt }: CredentialList): wire.CredentialList {
  return {
    sent: sent.map((each) => ({ ...each, kind: wire.CredentialKind[each.kind] })),
    keptPaths: [...keptPaths],
    sentAt: toTimestamp(sentAt),
  };
}

/** Returns undefined if the list is absent or has no time. */
export function fromWireCredentialList(list: wire.CredentialList | undefined): CredentialList | undefined {
  const sentAt = timeOf(list?.sentAt);
  if (list === undefined || sentAt === undefined) return undefined;
  const sent = distinct(list.sent, ({ named }) => named?.name).map((each) => ({
    ...each,
    terms: clean(each.terms, maxBytes.digest),
  }));
  return { sent, keptPaths: [...new Set(list.keptPaths)], sentAt };
}

/** Returns the first item of each known kind, and of each TLS certificate's name. */
function distinct<T extends { readonly kind: number }>(
  items: readonly T[],
  nameOf: (item: T) => string | undefined,
): (Omit<T, 'kind'> & Pick<Credential, 'kind'>)[] {
  return credentialKinds.flatMap((kind) => {
    const ofKind = items.filter((each) => each.kind === wire.CredentialKind[kind]);
    const named = kind === 'TLS_CERTIFICATE' ? ofKind.filter(nameOf).slice(0, maxNamedCertificates) : [];
    return [
      ...ofKind.filter((each) => !nameOf(each)).slice(0, 1),
      ...named.filter((each, index) => named.map(nameOf).indexOf(nameOf(each)) === index),
    ].map((item) => ({ ...item, kind }));
  });
}

function timeOf(date: Date | undefined): number | undefined {
  const ms = date?.getTime() ?? Number.NaN;
  return Number.isNaN(ms) ? undefined : Math.min(Math.max(ms, 0), maxTimestampMs);
}

function clean(text: string, limit: number): string {
  return (text.length * 3 > limit ? clip(text, limit) : text).replaceAll(/\p{Cc}/gu, '?');
}
