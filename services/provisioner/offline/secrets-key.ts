// Lets commands compare the content of `digest_key_file` with the key that a snapshot's secrets need.

import type { Secret } from '../../../shared/trust/secret.js';
import { KeyFit } from '../content/profiles/secrets/key-fit.js';
import { toEntry } from '../state/store/keyed-rows.js';
import type { KeyedEntry } from '../state/store/keyed-store.js';
import { SnapshotFile } from '../state/store/snapshot/read.js';
import type { ReportBytes } from '../state/store/transfer.js';
import { openStoredValues } from './inspected-entries.js';

export { keyIdOf } from '../content/profiles/secrets/cipher.js';
export { readDigestKey } from '../updates/deliveries/digest-key.js';

/** Tries a key on each secret in a snapshot's file. @throws StartError if the snapshot is invalid */
export async function fitOfKey(snapshot: string, key: Secret, report: ReportBytes): Promise<KeyFit> {
  const fit = new KeyFit();
  for await (const value of openStoredValues(secretsIn(snapshot, report), key)) fit.add(value);
  return fit;
}

async function* secretsIn(snapshot: string, report: ReportBytes): AsyncGenerator<KeyedEntry> {
  for await (const { rows = [] } of new SnapshotFile(snapshot).read(report))
    yield* rows.filter(({ space }) => space === 'secrets').map(toEntry);
}
