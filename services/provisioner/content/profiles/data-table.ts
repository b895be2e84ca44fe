// Parses the data file of a profile set: CSV as spreadsheets and inventory systems save it.

import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { pipeline } from 'node:stream/promises';
import { setImmediate } from 'node:timers/promises';
import { CsvError, Parser } from 'csv-parse';
import { suggestion } from '../../../../shared/config/nearest.ts';
import { decodeText } from '../../../../shared/files/text-file.ts';
import { type Identity, parseIdentity } from '../../../../shared/model/identity.ts';
import { clip } from '../../../../shared/text.ts';
import { ProfileError } from '../../model/profile.ts';
import { type ColumnType, normalizeCell } from './column-types.ts';

export interface DataTable {
  /** The file's name, for messages. */
  readonly name: string;
  /** The file's size. */
  readonly bytes: number;
  /** A digest of the file. */
  readonly digest: string;
  /** As returned by {@link columnName}. A column without a heading has an empty name. */
  readonly columns: readonly string[];
  /** The cells of these columns are in the form that `normalizeCell` returns. */
  readonly types: ReadonlyMap<string, ColumnType>;
  /** `cells` omits the empty cells at the end, of which a spreadsheet can save thousands in each row. */
  readonly rows: ReadonlyMap<Identity, { readonly line: number; readonly cells: readonly string[] }>;
}

/** The rows of a data file, or of the file in `attestation.tpm`. @limit profiles The file is rejected. */
export const maxRows = 1_000_000;
/** The columns of a data file, without empty cells at the end of a row. @limit profiles The file is rejected. */
const maxColumns = 1_000;
/** The characters in one row of a data file. @limit profiles The file is rejected. */
const maxRowCharacters = 2 ** 20;
/** An export may have a title above its header. */
const maxLinesBeforeHeader = 20;
const maxWarnings = 10;
/** The event loop runs between chunks. */
const chunkBytes = 32 * 1024;

/** Converts a heading such as "Rack Unit" to `rack_unit`. */
export function columnName(heading: string): string {
  return heading
    .trim()
    .normalize()
    .toLowerCase()
    .replaceAll(/[\s-]+/g, '_');
}

/** @throws ProfileError for the first line that is invalid or ambiguous */
export async function parseDataTable(
  name: string,
  bytes: Buffer,
  warn: (warning: string) => void,
  types: DataTable['types'] = new Map(),
): Promise<DataTable> {
  const text = withUnixLineEnds(decode(name, bytes, warn));
  const { offset, linesAbove, delimiter } = findHeader(name, text);
  if (hasTooManyRows(text.slice(offset), delimiter)) throw new ProfileError(`${name}: ${tooManyRows}`);
  const builder = new TableBuilder({ name, types, delimiter }, linesAbove + 1, warn);
  const parser = new RowParser({
    delimiter,
    record_delimiter: '\n',
    relax_column_count: true,
    relax_quotes: true,
    ltrim: true,
    max_record_size: maxRowCharacters,
  });
  try {
    await pipeline(
      chunksOf(Buffer.from(text.slice(offset)), parser),
      parser,
      async (records: AsyncIterable<string[]>) => {
        for await (const cells of records) builder.add(cells);
      },
    );
  } catch (cause) {
    if (!(cause instanceof CsvError)) throw cause;
    // The library's messages quote cells, which may be secret.
    const isLong = cause.code === 'CSV_MAX_RECORD_SIZE';
    const size = `the row is longer than ${maxRowCharacters} characters, or `;
    throw builder.error(`${isLong ? size : ''}${unclosedQuote}`);
  }
  const digest = hash('sha256', bytes, 'base64url');
  return { name, bytes: bytes.length, digest, types, columns: builder.columns, rows: builder.rows };
}

/**
 * Parses rows of any width at the same cost. Even with `relax_column_count`, csv-parse builds an error with a stack trace for each
 * row whose width differs from that of the first, which costs many times more than the row. Here, every row counts as the first.
 */
class RowParser extends Parser {
  rows = 0;

  override push(row: unknown): boolean {
    this.rows += 1;
    Object.assign(this.info, { records: 0 });
    return super.push(row);
  }
}

const unclosedQuote = 'a quote is not closed; write a quote inside a quoted cell as ""';

const tooManyRows = `the file has more than ${maxRows} rows`;

/** Counts the identities without the parser, which takes many seconds to reach the limit. Quotes need the parser. */
function hasTooManyRows(text: string, delimiter: string): boolean {
  if (text.length < 2 * maxRows || text.includes('"')) return false;
  const [header = '', ...lines] = text.split('\n', 2 * maxRows);
  if (lines.length <= maxRows) return false;
  const index = header.split(delimiter, maxColumns).map(columnName).indexOf('identity');
  return lines.filter((line) => /^\w/.test(line.split(delimiter, index + 1)[index] ?? '')).length > maxRows;
}

/**
 * Yields the parser's input, and stops within two chunks of the limit on a row. The parser's own limit ignores separators,
 * so it would collect any number of empty cells.
 */
async function* chunksOf(bytes: Buffer, parser: RowParser): AsyncGenerator<Buffer> {
  let rowCharacters = 0;
  for (let start = 0; start < bytes.length; start += chunkBytes) {
    const chunk = bytes.subarray(start, start + chunkBytes);
    const rowsBefore = parser.rows;
    yield chunk;
    await setImmediate();
    if (parser.rows > rowsBefore) rowCharacters = 0;
    else rowCharacters += chunk.toString().length;
    if (rowCharacters > maxRowCharacters) throw new CsvError('CSV_MAX_RECORD_SIZE', 'the row is too long');
  }
}

function withoutTrailingEmpty(cells: readonly string[]): string[] {
  return cells.slice(0, cells.findLastIndex((cell) => cell !== '') + 1);
}

function decode(name: string, bytes: Buffer, warn: (warning: string) => void): string {
  if (['504b0304', 'd0cf11e0'].includes(bytes.toString('hex', 0, 4)))
    throw new ProfileError(`${name} is a workbook or an archive; save it as CSV`);
  const text = decodeText(bytes);
  if (!text.includes('\ufffd') || isUtf8(bytes)) return text;
  if (bytes.includes(0) || /[^\0-\x7f\ufffd]/.test(text)) {
    const line = text.slice(0, text.indexOf('\ufffd')).split('\n').length;
    throw new ProfileError(`${name}, line ${line}: the text is damaged or mixes encodings; save it as UTF-8`);
  }
  warn(`${name} is not UTF-8, and is read as Windows-1252`);
  return new TextDecoder('windows-1252').decode(bytes);
}

/** Replaces each run of CRs, and an LF after it, with one LF. `replaceAll` exhausts the heap on millions of matches. */
function withUnixLineEnds(text: string): string {
  if (!text.includes('\r')) return text;
  const cr = 0x0d;
  const lf = 0x0a;
  const bytes = Buffer.from(text);
  let length = 0;
  let previous = 0;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0;
    const continuesLineEnd = previous === cr && (byte === cr || byte === lf);
    if (!continuesLineEnd) bytes[length++] = byte === cr ? lf : byte;
    previous = byte;
  }
  return bytes.toString('utf8', 0, length);
}

function findHeader(name: string, text: string): { offset: number; linesAbove: number; delimiter: string } {
  // A quoted heading may be wrapped over several lines.
  const records = text
    .slice(0, maxRowCharacters)
    .matchAll(/(?:(?<![^,;\t|\n])"[^"]*(?:""[^"]*)*"|[^\n])*\n?/gy);
  const declared = /^"?sep=(.)/i.exec(text)?.[1];
  for (const { 0: line, index: offset } of records) {
    const linesAbove = text.slice(0, offset).split('\n').length - 1;
    if (linesAbove > maxLinesBeforeHeader) break;
    const headings = (delimiter: string) =>
      line
        .replaceAll('"', '')
        .split(delimiter, maxColumns + 1)
        .map(columnName);
    const delimiter = (declared === undefined ? [',', ';', '\t', '|'] : [declared]).find((each) =>
      headings(each).includes('identity'),
    );
    if (delimiter !== undefined) return { offset, linesAbove, delimiter };
  }
  throw new ProfileError(
    `${name} has no header with a column "identity"; separate columns by commas, semicolons, tabs or "|"`,
  );
}

class TableBuilder {
  readonly name: string;
  readonly rows = new Map<Identity, { line: number; cells: string[] }>();
  readonly types: DataTable['types'];
  columns: string[] = [];
  readonly #delimiter: string;
  readonly #warn: (warning: string) => void;
  /** The line on which the current record starts. */
  #line: number;
  #warnings = 0;

  constructor(
    { name, types, delimiter }: Pick<DataTable, 'name' | 'types'> & { delimiter: string },
    line: number,
    warn: (warning: string) => void,
  ) {
    this.name = name;
    this.types = types;
    this.#delimiter = delimiter;
    this.#line = line;
    this.#warn = warn;
  }

  error(message: string): ProfileError {
    return new ProfileError(`${this.name}, line ${this.#line}: ${message}`);
  }

  add(parsed: readonly string[]): void {
    // The parser keeps the quotes of a cell that has spaces before the next separator.
    const record = withoutTrailingEmpty(parsed).map((cell) =>
      cell.endsWith(' ') ? cell.replace(/^"(.*)" +$/s, '$1') : cell,
    );
    const multiline = record.filter((cell) => cell.includes('\n'));
    // The parser keeps the opening quote of a cell that ends at a later row's quote.
    if (multiline.some((cell) => cell.startsWith('"'))) throw this.error(unclosedQuote);
    // Exports for Excel write ="007" to protect leading zeros.
    const cells = withoutTrailingEmpty(record.map((cell) => cell.trim().replace(/^="([^"]*)"$/, '$1')));
    if (this.columns.length === 0) this.#addHeader(cells.map(columnName));
    else if (cells.length > 0) this.#addRow(cells, parsed.length);
    this.#line += multiline.join('').split('\n').length;
  }

  #addHeader(columns: string[]): void {
    if (columns.length > maxColumns) throw this.error(`the header has more than ${maxColumns} columns`);
    if (!columns.includes('identity')) throw this.error('the header has no column "identity"');
    const twice = columns.find((column, index) => column !== '' && columns.indexOf(column) < index);
    if (twice !== undefined) throw this.error(`the column ${twice} occurs twice`);
    this.columns = columns;
  }

  /** @param width the number of cells including the empty ones at the end */
  #addRow(cells: string[], width: number): void {
    const { columns } = this;
    const index = columns.indexOf('identity');
    const typed = cells[index] ?? '';
    const identity = parseIdentity(typed.replace(/\.$/, ''));
    if (identity === undefined && cells[0]?.startsWith('#')) return;
    // Concatenated exports repeat the header.
    if (identity === 'identity' && columns.every((column, at) => column === columnName(cells[at] ?? '')))
      return;
    const counts = `the row has ${width} cells and the header has ${columns.length}`;
    if (cells.length > columns.length)
      throw this.error(`${counts}; quote a cell that contains the separator`);
    if (typed === '') {
      this.#warning('the row has no identity, and is ignored');
      return;
    }
    if (identity === undefined)
      throw this.error(
        `the cell in the column identity is not a valid identity${width < columns.length ? `; ${counts}, so check its separator` : ''}`,
      );
    if (cells[0]?.startsWith('#'))
      this.#warning('the row starts with "#", but is used, because it has a valid identity');
    if (width < columns.length) this.#warning(`${counts}; the last cells are taken as empty`);
    if (cells.some((cell) => /[^\P{Cc}\t\n]/u.test(cell)))
      this.#warning('a cell contains a control character');
    cells[index] = identity;
    if (this.types.size > 0) this.#normalize(cells);
    const earlier = this.rows.get(identity);
    if (earlier === undefined)
      this.rows.set(identity, { line: this.#line, cells: withoutTrailingEmpty(cells) });
    else if (columns.some((column, at) => column !== '' && (earlier.cells[at] ?? '') !== (cells[at] ?? '')))
      throw this.error(`${identity} already has a different row on line ${earlier.line}`);
    if (this.rows.size > maxRows) throw this.error(tooManyRows);
  }

  #normalize(cells: string[]): void {
    if (/^(?:total|sum)$/.test(cells[this.columns.indexOf('identity')] ?? ''))
      this.#warning('the row looks like a total, but is used as a node');
    for (const [at, column] of this.columns.entries()) {
      const cell = normalizeCell(cells[at] ?? '', this.types.get(column), this.#delimiter !== ',');
      if (typeof cell !== 'string') throw this.error(`the cell in the column ${column} ${cell.problem}`);
      cells[at] = cell;
    }
  }

  #warning(message: string): void {
    if (++this.#warnings <= maxWarnings) this.#warn(`${this.name}, line ${this.#line}: ${message}`);
    if (this.#warnings === maxWarnings + 1) this.#warn(`${this.name}: more rows have warnings`);
  }
}

/** Returns a node's cells by column, or undefined if it has no row. */
export function rowOf(table: DataTable | undefined, identity: Identity): Record<string, string> | undefined {
  const cells = table?.rows.get(identity)?.cells;
  if (table === undefined || cells === undefined) return undefined;
  return Object.fromEntries(
    table.columns.flatMap((column, at) => (column === '' ? [] : [[column, cells[at] ?? '']])),
  );
}

/** Returns undefined if the data file has the column. */
export function columnProblem(column: string, columns: readonly string[] | undefined): string | undefined {
  if (columns === undefined) return 'the profiles file names no data file';
  if (columns.includes(column)) return undefined;
  const named = columns.filter((each) => each !== '');
  return `the data file has no such column${suggestion(column, named) || `; it has ${clip(named.join(', '), 300)}`}`;
}
