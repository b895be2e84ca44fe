// Reads the revocations of a store without the provisioner's API. It takes no lock, and decodes no other entries.

import { join } from 'node:path';
import { tryParseJson } from '../../../shared/json.ts';
import { enrolmentSchema } from '../identity/bindings/enrolment-switch.ts';
import { type Revocation, revocationSchema } from '../operator/revocations.ts';
import type { RestoreTarget } from '../restore/pending-restore.ts';
import type { KeyedRow } from '../state/store/keyed-rows.ts';
import { type SiteKey, type SpaceName, siteSpace } from '../state/store/keyed-store.ts';
import { readHeadMarks } from '../state/store/local/high-water-mark.ts';
import { isIntact, LineCounter, parseLine, readLines } from '../state/store/local/journal-lines.ts';
import { checkLine, type Entry, fileName, lostWritesError } from '../state/store/local/keyed-journal.ts';
import { readMarkedLogId } from '../state/store/local/open.ts';
import { Database, DatabaseError } from '../state/store/postgres/database.ts';
import { readVerifiedLogId } from '../state/store/postgres/verify-head.ts';

export interface StoredRevocations {
  /** By key hash. */
  readonly operators: ReadonlyMap<string, Revocation>;
  /** Fingerprints. */
  readonly tokens: ReadonlySet<string>;
  /** True if enrolment has ever been opened in the store, or closed by a restore. */
  readonly hasEnrolment: boolean;
  /** True from a restore or a failover until a person opens the site. */
  readonly isRestored: boolean;
  /** The last restore that the store has loaded. */
  readonly restoreId: unknown;
}

type Row = Omit<KeyedRow, 'version'>;

interface Contents {
  readonly rows: readonly Row[];
  /** The ID under which the event log would continue. Undefined if it would get a new one. */
  readonly logId: string | undefined;
}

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
  const found = url === undefined ? await readDataDir(dataDir) : await readDatabase(url, site);
  if (found === undefined) return undefined;
  const { rows, logId } = found;
  const rowsOf = (wanted: SpaceName) => rows.filter(({ space }) => space === wanted);
  const siteRow = (wanted: SiteKey) => rowsOf(siteSpace).findLast(({ key }) => key === wanted);
  const revocationIn = ({ value }: Row) => revocationSchema.parse(tryParseJson(value));
  const enrolment = siteRow('enrolment');
  const openedUnder = enrolment && enrolmentSchema.parse(tryParseJson(enrolment.value)).logId;
  return {
    operators: new Map(rowsOf('revoked-operators').map((row) => [row.key, revocationIn(row)])),
    tokens: new Set(rowsOf('revoked-tokens').map(({ key }) => key)),
    hasEnrolment: enrolment !== undefined,
    isRestored: openedUnder !== undefined && openedUnder !== logId,
    restoreId: tryParseJson(siteRow('restore')?.value ?? ''),
  };
}

/** Ignores deletions, because the entries that matter here are never deleted. */
async function readDataDir(dataDir: string): Promise<Contents | undefined> {
  const path = join(dataDir, fileName);
  const rows: Row[] = [];
  const counter = new LineCounter((await readHeadMarks(dataDir)).of(fileName));
  for await (const lines of readLines(path)) {
    for (const line of lines) {
      if (!counter.count(line)) break;
      const number = counter.lines;
      // A damaged line may have been a revocation.
      if (number > 1 && isIntact(line) && !wantedLine.test(line.toString('latin1', 0, headBytes))) continue;
      const change = parseLine(line) as Entry | undefined;
      checkLine(path, change, number);
      if ('entry' in change && change.entry !== undefined && 'value' in change.entry) rows.push(change.entry);
    }
  }
  if (counter.isBehind) throw lostWritesError(dataDir);
  // The first line has only the format.
  return counter.lines > 1 ? { rows, logId: await readMarkedLogId(dataDir) } : undefined;
}

async function readDatabase(
  url: NonNullable<RestoreTarget['url']>,
  site: string,
): Promise<Contents | undefined> {
  await using database = await Database.create(url, site);
  const table = `${database.schema}.keyed`;
  try {
    const entries = await database.query(`select from ${table} limit 1`);
    if (entries.length === 0) return undefined;
    const text = `select space, key, value from ${table} where space = any($1)`;
    return { rows: await database.query<Row>(text, [spaces]), logId: await readVerifiedLogId(database) };
  } catch (error) {
    if (error instanceof DatabaseError && error.code === undefinedTable) return undefined;
    throw error;
  }
}
