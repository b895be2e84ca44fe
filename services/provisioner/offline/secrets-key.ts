// Lets commands compare the content of `digest_key_file` with the key that a snapshot's secrets need.

import type { Secret } from '../../../shared/trust/secret.ts';
import { KeyFit } from '../content/profiles/secrets/key-fit.ts';
import { toEntry } from '../state/store/keyed-rows.ts';
import type { KeyedEntry } from '../state/store/keyed-store.ts';
import { SnapshotFile } from '../state/store/snapshot/read.ts';
import type { ReportBytes } from '../state/store/transfer.ts';
import { openStoredValues } from './inspected-entries.ts';

export { keyIdOf } from '../content/profiles/secrets/cipher.ts';
export { readDigestKey } from '../updates/deliveries/digest-key.ts';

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
