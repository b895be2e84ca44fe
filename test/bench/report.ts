// Formats a benchmark result as a table: one row per figure, and one column per size or per side of each round.

interface Column {
  readonly heading: string;
  readonly figures: Readonly<Record<string, string>>;
}

/** Formats any benchmark's result, taking the columns from its `rounds` and `sizes` properties. */
export function formatTable(result: object): string {
  const columns = columnsOf(result);
  const names = [...new Set(columns.flatMap(({ figures }) => Object.keys(figures)))];
  const rows = [
    ['', ...columns.map(({ heading }) => heading)],
    ...names.map((name) => [name, ...columns.map(({ figures }) => figures[name] ?? '')]),
  ];
  const widths = rows.reduce<number[]>(
    (widest, row) => row.map((cell, index) => Math.max(cell.length, widest[index] ?? 0)),
    [],
  );
  const line = ([name = '', ...cells]: readonly string[]) =>
    [name.padEnd(widths[0] ?? 0), ...cells.map((cell, index) => cell.padStart(widths[index + 1] ?? 0))].join(
      '  ',
    );
  const totals = Object.entries(result).filter(([, value]) => typeof value === 'number');
  return [...rows.map(line), '', ...totals.map(([name, value]) => `${name}: ${value}`)].join('\n');
}

function columnsOf(result: object): Column[] {
  const rounds: readonly object[] = 'rounds' in result && Array.isArray(result.rounds) ? result.rounds : [];
  const roundColumns = rounds.flatMap((round, index) =>
    Object.entries(round)
      .filter(([, figures]) => typeof figures === 'object')
      .map(([name, figures]) => ({ heading: `${name} ${index + 1}`, figures: flatten(figures) })),
  );
  const sizes: readonly object[] = 'sizes' in result && Array.isArray(result.sizes) ? result.sizes : [];
  return [...roundColumns, ...sizes.map((figures) => ({ heading: '', figures: flatten(figures) }))];
}

/** Flattens nested objects into one object keyed by dotted paths. */
function flatten(figures: object, path = ''): Record<string, string> {
  return Object.assign(
    {},
    ...Object.entries(figures).map(([name, value]) => {
      const at = path === '' ? name : `${path}.${name}`;
      return typeof value === 'object' && value !== null ? flatten(value, at) : { [at]: String(value) };
    }),
  );
}
