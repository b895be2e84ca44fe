// Reads the stored secrets and the current revision from a stream of a store's entries, without holding the store.

import type { Secret } from '../../../shared/trust/secret.ts';
import type { Bundle } from '../content/profiles/bundle.ts';
import { SecretCipher } from '../content/profiles/secrets/cipher.ts';
import { openStoredValue, storedSecretSchema } from '../content/profiles/secrets/secret-store.ts';
import type { StoredValue } from '../content/profiles/secrets/stored-secrets.ts';
import { type KeyedEntry, type SiteKey, type SpaceName, siteSpace } from '../state/store/keyed-store.ts';
import { MemoryKeyedStore } from '../state/store/local/memory-keyed-store.ts';
import { type Publication, RevisionStore } from '../updates/revisions/revision-store.ts';

export { type KeyedRow, toEntry } from '../state/store/keyed-rows.ts';

/** The spaces that the checks of a site read. */
export const inspectedSpaces = [siteSpace, 'revision-chunks', 'secrets'] as const satisfies SpaceName[];

export type InspectedSpace = (typeof inspectedSpaces)[number];

/** Yields the entries of a space, in any order. */
export type ReadSpace = (space: InspectedSpace) => AsyncIterable<KeyedEntry>;

const historyKey: SiteKey = 'revisions';

/** Yields each stored value after an attempt to decrypt it. */
export async function* openStoredValues(
  entries: AsyncIterable<KeyedEntry>,
  fileKey: Secret | undefined,
): AsyncGenerator<StoredValue> {
  const cipher = fileKey && new SecretCipher(fileKey);
  for await (const { key, value, version } of entries) {
    const entry = storedSecretSchema.safeParse(value).data;
    if (entry !== null) yield openStoredValue({ key, value: entry, version }, cipher);
  }
}

/** Returns undefined if nothing was published. @throws DamagedRevisionError */
export async function readCurrentRevision(
  read: ReadSpace,
): Promise<{ readonly publication: Publication; readonly bundle: Bundle } | undefined> {
  const store = new MemoryKeyedStore();
  const revisions = new RevisionStore(store);
  const copy = async (space: InspectedSpace, isNeeded: (key: string) => boolean) => {
    for await (const { key, value } of read(space))
      if (isNeeded(key)) await store.put(space, key, value, { ifVersion: null });
  };
  await copy(siteSpace, (key) => key === historyKey);
  const [publication] = (await revisions.history()).publications;
  if (publication === undefined) return undefined;
  await copy('revision-chunks', (key) => key.startsWith(`${publication.prefix}/`));
  return { publication, bundle: await revisions.read(publication) };
}
