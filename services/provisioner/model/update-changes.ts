// Computes what an update would change on a node, and which of its certificates it would keep.

import type { Credential, CredentialKind } from '../../../shared/model/installation.ts';
import { type CredentialId, credentialId } from '../../../shared/model/installation.ts';
import {
  continuedCertificates,
  coversAgentRelease,
  type Delivery,
  partNameOf,
  partNames,
  termsOf,
} from './delivery.ts';
import type { DeliveryMatch } from './delivery-match.ts';
import { faultOf } from './node-condition.ts';

/** Each list is sorted. */
export interface PathChanges {
  readonly added: readonly string[];
  readonly changed: readonly string[];
  readonly removed: readonly string[];
}

/** The `authority` that a new credential of each kind would have, as far as it is known. */
export type Authorities = { readonly [Kind in CredentialKind]?: string | undefined };

export interface UpdateContext {
  /** The configuration that the update would send. */
  readonly next: Pick<Delivery, 'credentials' | 'digestKey' | 'digests'>;
  readonly authorities: Authorities;
  /** If undefined, the credentials' faults are ignored. */
  readonly now: number | undefined;
}

/** Returns how a plan lists a credential that is replaced although its terms are the same. */
export function replacedName(id: CredentialId): string {
  return id === 'SERVER_TOKEN' ? '(server token)' : partNameOf(id);
}

/** Returns the paths that differ. Both sets must have the same key. */
export function changesBetween(installed: Delivery['digests'], next: Delivery['digests']): PathChanges {
  const paths = Object.keys(next).sort();
  return {
    added: paths.filter((path) => !Object.hasOwn(installed, path)),
    changed: paths.filter((path) => Object.hasOwn(installed, path) && installed[path] !== next[path]),
    removed: Object.keys(installed)
      .filter((path) => !Object.hasOwn(next, path))
      .sort(),
  };
}

/** Like {@link changesBetween}, but judges the credentials and the agent by what the node has now. */
export function changesOf(
  { installed, credentials, runsOtherAgent }: DeliveryMatch,
  context: UpdateContext,
): PathChanges {
  const digests = { ...installed?.digests };
  for (const each of credentials)
    if (each.terms && termsOf(digests, credentialId(each)))
      digests[partNameOf(credentialId(each))] = each.terms;
  // A delivery that an older release stored has no digest of a profile's supplied certificate. That must not make its node outdated.
  const supplied = context.next.digests[partNames.HELPER_CERTIFICATE];
  if (installed?.credentials.helperSigns && supplied)
    digests[partNames.HELPER_CERTIFICATE] ??= installed.profile ? supplied : '';
  if (runsOtherAgent) for (const part of Object.keys(digests).filter(coversAgentRelease)) digests[part] = '';
  const changes = changesBetween(digests, context.next.digests);
  const replaced = credentials
    .filter((each) => isUnsound(each, context))
    .map((each) => replacedName(credentialId(each)))
    .filter((name) => !changes.removed.includes(name));
  const continued = continuedCertificates(installed?.credentials, context.next.credentials).map(partNameOf);
  return {
    ...changes,
    removed: changes.removed.filter((name) => !continued.includes(name)),
    changed: [...new Set([...changes.changed, ...replaced])].sort(),
  };
}

/** Returns true if the node has the configuration already, apart from its local edits. */
export function isUnchanged(match: DeliveryMatch, context: UpdateContext): boolean {
  const { credentials, digestKey } = context.next;
  // The digests leave the helper's certificate out, because a dry run returns none.
  if (match.installed?.credentials.helperSigns !== credentials.helperSigns) return false;
  return match.installed.digestKey === digestKey && changedPaths(changesOf(match, context)).length === 0;
}

/** Returns the added, changed and removed paths. */
export function changedPaths({ added = [], changed = [], removed = [] }: Partial<PathChanges>): string[] {
  return [...added, ...changed, ...removed];
}

/** Returns the issued certificates that are sound and unchanged. */
export function keptCertificates(match: DeliveryMatch, context: UpdateContext): Credential[] {
  const { installed } = match;
  return match.credentials.filter((credential) => {
    const id = credentialId(credential);
    const { kind, state, terms = installed && termsOf(installed.digests, id) } = credential;
    if (kind === 'SERVER_TOKEN' || state !== 'INTACT' || isUnsound(credential, context)) return false;
    return terms !== undefined && terms === termsOf(context.next.digests, id);
  });
}

/** Returns true if the credential came with other CAs than a new one would. A CA that was added on the node is a local edit. */
export function hasOtherAuthority({ kind, state, authority }: Credential, authorities: Authorities): boolean {
  return state === 'INTACT' && authority !== undefined && authority !== (authorities[kind] ?? authority);
}

function isUnsound(credential: Credential, { authorities, now }: UpdateContext): boolean {
  return (
    (now !== undefined && faultOf(credential, now) !== undefined) ||
    hasOtherAuthority(credential, authorities)
  );
}
