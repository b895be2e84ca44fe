// Reads the revocations of a store without the provisioner's API. It takes no lock, and decodes no other entries.

import { join } from 'node:path';
import { tryParseJson } from '../../../shared/json.js';
import { enrolmentSchema } from '../identity/bindings/enrolment-switch.js';
import { noLogId } from '../model/restored.js';
import { type Revocation, revocationSchema } from '../operator/revocations.js';
import type { RestoreTarget } from '../restore/pending-restore.js';
import type { KeyedRow } from '../state/store/keyed-rows.js';
import { type SiteKey, type SpaceName, siteSpace } from '../state/store/keyed-store.js';
import { isIntact, parseLine, readLines } from '../state/store/local/journal-file.js';
import { checkLine, type Entry, fileName } from '../state/store/local/keyed-journal.js';
import { Database, DatabaseError } from '../state/store/postgres/database.js';

export interface StoredRevocations {
  /** By key hash. */
  readonly operators: ReadonlyMap<string, Revocation>;
  /** Fingerprints. */
  readonly tokens: ReadonlySet<string>;
  /** True if enrolment has ever been opened in the store, or closed by a restore. */
  readonly hasEnrolment: boolean;
  /** True from a restore until a person opens the site. */
  readonly isRestored: boolean;
  /** The last restore that the store has loaded. */
  readonly restoreId: unknown;
}

type Row = Omit<KeyedRow, 'version'>;

const spaces = ['revoked-operators', 'revoked-tokens', siteSpace] as const satisfies SpaceName[];
const wantedLine = new RegExp(`"space":"(?:${spaces.join('|')})"`);
/** The space is among the first properties of a line. */
const headBytes = 128;
const undefinedTable = '42P01';

/**
 * Returns undefined if the store is missing or has no entries.
 *
 * @throws StartError, DatabaseError or a system error if the store is damaged or cannot be read
 */
export async function readStoredRevocations({
  url,
  site,
  dataDir,
}: Pick<RestoreTarget, 'url' | 'site' | 'dataDir'>): Promise<StoredRevocations | undefined> {
  const rows = url === undefined ? await rowsInJournal(dataDir) : await rowsInDatabase(url, site);
  if (rows === undefined) return undefined;
  const rowsOf = (wanted: SpaceName) => rows.filter(({ space }) => space === wanted);
  const siteRow = (wanted: SiteKey) => rowsOf(siteSpace).findLast(({ key }) => key === wanted);
  const revocationIn = ({ value }: Row) => revocationSchema.parse(tryParseJson(value));
  const enrolment = siteRow('enrolment');
  return {
    operators: new Map(rowsOf('revoked-operators').map((row) => [row.key, revocationIn(row)])),
    tokens: new Set(rowsOf('revoked-tokens').map(({ key }) => key)),
    hasEnrolment: enrolment !== undefined,
    isRestored:
      enrolment !== undefined && enrolmentSchema.parse(tryParseJson(enrolment.value)).logId === noLogId,
    restoreId: tryParseJson(siteRow('restore')?.value ?? ''),
  };
}

/** Ignores deletions, because the entries that matter here are never deleted. */
async function rowsInJournal(dataDir: string): Promise<Row[] | undefined> {
  const path = join(dataDir, fileName);
  const rows: Row[] = [];
  let number = 0;
  for await (const lines of readLines(path)) {
    for (const line of lines) {
      number += 1;
      // A damaged line may have been a revocation.
      if (number > 1 && isIntact(line) && !wantedLine.test(line.toString('latin1', 0, headBytes))) continue;
      const change = parseLine(line) as Entry | undefined;
      checkLine(path, change, number);
      if ('entry' in change && change.entry !== undefined && 'value' in change.entry) rows.push(change.entry);
    }
  }
  // The first line has only the format.
  return number > 1 ? rows : undefined;
}

async function rowsInDatabase(
  url: NonNullable<RestoreTarget['url']>,
  site: string,
): Promise<Row[] | undefined> {
  const database = await Database.create(url, site);
  const table = `${database.schema}.keyed`;
  try {
    const entries = await database.query(`select from ${table} limit 1`);
    if (entries.length === 0) return undefined;
    const text = `select space, key, value from ${table} where space = any($1)`;
    return await database.query<Row>(text, [spaces]);
  } catch (error) {
    if (error instanceof DatabaseError && error.code === undefinedTable) return undefined;
    throw error;
  } finally {
    await database.close();
  }
}
