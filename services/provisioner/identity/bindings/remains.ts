// Finds the secrets, credentials and enrolment token that remain usable after a node is retired.

import * as z from 'zod';
import type { Clock } from '../../../../shared/async/clock.ts';
import { messageOf } from '../../../../shared/errors.ts';
import { tryParseJson } from '../../../../shared/json.ts';
import type { Identity } from '../../../../shared/model/identity.ts';
import { type CredentialKind, credentialId } from '../../../../shared/model/installation.ts';
import type { TokenRevocations } from '../../../../shared/trust/token-revocations.ts';
import type { ProfileSet } from '../../content/profiles/profile-set.ts';
import { hasAction } from '../../content/profiles/schema.ts';
import { isPerNode } from '../../content/profiles/secret-values.ts';
import type { SecretStore } from '../../content/profiles/secrets/secret-store.ts';
import type { Binding } from '../../model/binding.ts';
import type { Deliveries, Delivery } from '../../model/delivery.ts';
import type { NodeRecords } from '../../state/records/node-records.ts';
import type { KeyedStore } from '../../state/store/keyed-store.ts';
import { enrollingToken } from './first-configuration.ts';
import { spentUses } from './token-uses.ts';

export interface RemainsSources {
  readonly profiles?: { readonly current: Pick<ProfileSet, 'secrets' | 'profiles'> } | undefined;
  /** Undefined unless the site publishes its profiles. */
  readonly secrets?: Pick<SecretStore, 'read'> | undefined;
  readonly records: Pick<NodeRecords, 'get'>;
  readonly deliveries: Pick<Deliveries, 'list'>;
  readonly store: Pick<KeyedStore, 'used'>;
  /** Undefined if nodes need no token. */
  readonly tokenRevocations: Pick<TokenRevocations, 'find'> | undefined;
  readonly clock: Clock;
}

/** identity.proto documents the properties. Times are Unix milliseconds. */
export interface Remains {
  readonly secrets: string[];
  readonly storedSecrets: string[];
  readonly sharedSecrets: string[];
  readonly credentials: RemainingCredential[];
  readonly token: RemainingToken | undefined;
  readonly unchecked: string[];
}

interface RemainingCredential {
  readonly kind: CredentialKind;
  readonly name: string;
  readonly expiresAt: number;
}

interface RemainingToken {
  readonly fingerprint: string;
  readonly termsKnown: boolean;
  readonly expiresAt?: number | undefined;
  readonly usesLeft?: number | undefined;
}

const claimsSchema = z.object({
  exp: z.number().optional(),
  extensions: z.object({ slipway_max_uses: z.number().nullish() }).nullish(),
});

/** Never rejects, because the retirement has already taken effect. */
export async function findRemains(
  identity: Identity,
  binding: Binding | undefined,
  sources: RemainsSources,
): Promise<Remains> {
  const unchecked: string[] = [];
  const skip = (part: string) => (error: unknown) => void unchecked.push(`${part}: ${messageOf(error)}`);
  const [storedSecrets = [], deliveries = [], token] = await Promise.all([
    storedSecretNames(identity, sources).catch(skip('its stored secrets')),
    sources.deliveries.list(identity).catch(skip('its latest credentials')),
    remainingToken(binding, sources).catch(skip('its token')),
  ]);
  return {
    secrets: listedSecretNames(identity, sources).filter((name) => !storedSecrets.includes(name)),
    storedSecrets,
    sharedSecrets: sharedSecretNames(identity, deliveries, sources),
    credentials: remainingCredentials(identity, deliveries, sources),
    token,
    unchecked,
  };
}

/** Includes the secrets that no profile lists. */
async function storedSecretNames(node: Identity, { secrets }: RemainsSources): Promise<string[]> {
  const stored = await secrets?.read();
  return stored?.names.filter((name) => stored.find({ name, node }) !== undefined).sort() ?? [];
}

/** Returns the names of the profiles' secrets that have a value for this node alone. */
function listedSecretNames(identity: Identity, { profiles }: RemainsSources): string[] {
  const listed = [...(profiles?.current.secrets ?? [])];
  return listed
    .filter(([, secret]) => isPerNode(secret) && secret.byIdentity.has(identity))
    .map(([name]) => name)
    .sort();
}

function sharedSecretNames(
  identity: Identity,
  deliveries: readonly Delivery[],
  { profiles, records }: RemainsSources,
): string[] {
  if (profiles === undefined) return [];
  const { current } = profiles;
  const received = [records.get(identity)?.profile, ...deliveries.map(({ profile }) => profile)];
  const listed = current.profiles
    .filter(({ settings }) => received.includes(settings.name))
    .flatMap(({ settings }) => (hasAction(settings) ? [] : (settings.secrets ?? [])));
  return [...new Set(listed)].filter((name) => !isPerNode(current.secrets.get(name))).sort();
}

/** A machine can have kept a credential that it never reported, so the deliveries count too. */
function remainingCredentials(
  identity: Identity,
  deliveries: readonly Delivery[],
  { records, clock }: RemainsSources,
): RemainingCredential[] {
  const record = records.get(identity);
  const known = [
    ...(record?.installation?.credentials ?? []),
    ...(record?.certificates ?? []),
    ...deliveries.flatMap(({ issued = [] }) => issued),
  ];
  const latest = new Map<string, RemainingCredential>();
  for (const { kind, name = '', expiresAt = 0 } of known) {
    const id = credentialId({ kind, name });
    if (expiresAt > (latest.get(id)?.expiresAt ?? clock.now())) latest.set(id, { kind, name, expiresAt });
  }
  return [...latest.values()];
}

async function remainingToken(
  binding: Binding | undefined,
  { store, tokenRevocations, clock }: RemainsSources,
): Promise<RemainingToken | undefined> {
  const token = binding && enrollingToken(binding);
  if (token === undefined || tokenRevocations === undefined) return undefined;
  if (tokenRevocations.find(token) !== undefined) return undefined;
  const { fingerprint } = token;
  const claims = claimsSchema.safeParse(tryParseJson(binding?.claims ?? '')).data;
  if (claims === undefined) return { fingerprint, termsKnown: false };
  const expiresAt = claims.exp === undefined ? undefined : claims.exp * 1000;
  if (expiresAt !== undefined && expiresAt <= clock.now()) return undefined;
  const maxUses = claims.extensions?.slipway_max_uses ?? undefined;
  if (maxUses === undefined) return { fingerprint, termsKnown: true, expiresAt };
  const usesLeft = maxUses - (await spentUses(store, fingerprint));
  return usesLeft > 0 ? { fingerprint, termsKnown: true, expiresAt, usesLeft } : undefined;
}
