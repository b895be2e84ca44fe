// Reads numbers and booleans as spreadsheets write them. A cell that has two readings is rejected.
//
// For example, "1,5" is 1.5, and "1.234,5" is 1234.5. But "1,234" is 1234 in English and 1.234 in German, so it is an
// error.

export const columnTypes = ['text', 'number', 'boolean'] as const;
export type ColumnType = (typeof columnTypes)[number];

/** The problem continues a sentence about the cell, and never quotes it. */
type Reading = string | { readonly problem: string };

// Spreadsheets save TRUE and FALSE in the user's language.
const yes = /^(?:true|t|yes|y|on|1|x|wahr|vrai|verdadero|verdadeiro|vero|waar)$/i;
const no = /^(?:|false|f|no|n|off|0|falsch|faux|falso|onwaar)$/i;

const maxDigits = 15;
const numberPattern =
  /^([+-]?)(\d*|[1-9]\d{0,2}([., '’\u00a0\u202f])\d{3}(?:\3\d{3})*)(?:([.,])(\d+))?(e[+-]?\d+)?$/i;

/**
 * Returns the canonical text of a trimmed cell. An empty cell is `false`, or stays empty if it is a number.
 *
 * @param mayHaveDecimalComma true if the file's separator is not a comma
 */
export function normalizeCell(
  cell: string,
  type: ColumnType | undefined,
  mayHaveDecimalComma = false,
): Reading {
  if (type === 'number' && cell !== '')
    return normalizeNumber(cell.replace('\u2212', '-'), mayHaveDecimalComma);
  if (type !== 'boolean') return cell;
  return yes.test(cell) || no.test(cell)
    ? String(yes.test(cell))
    : { problem: 'is not a boolean; write TRUE or FALSE' };
}

/** Converts a canonical text. Returns undefined for an empty number. */
export function typedValue(
  cell: string,
  type: ColumnType | undefined,
): string | number | boolean | undefined {
  if (type === 'number') return cell === '' ? undefined : Number(cell);
  return type === 'boolean' ? cell === 'true' : cell;
}

function normalizeNumber(cell: string, mayHaveDecimalComma: boolean): Reading {
  const [, sign, whole = '', group, point, fraction = '', exponent = ''] = numberPattern.exec(cell) ?? [];
  const digits = whole.replaceAll(/\D/g, '');
  if (digits + fraction === '' || (group !== undefined && group === point))
    return { problem: 'is not a number; write one such as 16 or 1.5, without a unit' };
  if (/^[+-]?[1-9]\d{0,2}[.,]\d{3}$/.test(cell) && (point === ',' || mayHaveDecimalComma))
    return {
      problem: `is ambiguous, because "${point}" may separate thousands or decimals; remove the separator, or add a fourth decimal`,
    };
  const value = Number(`${sign}${digits}.${fraction}${exponent}`);
  if (Math.abs(value) >= 10 ** maxDigits)
    return {
      problem: `has more than ${maxDigits} digits, which a number cannot hold; leave the column as text`,
    };
  return String(value);
}
