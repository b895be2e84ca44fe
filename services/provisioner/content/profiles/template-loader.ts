// Parses the templates of a profile set, and checks their variables. A text that many profiles share is parsed once.

import { suggestion } from '../../../../shared/config/nearest.ts';
import type { ProfileError } from '../../model/profile.ts';
import { CaseVariants } from './case-variants.ts';
import { columnProblem, type DataTable } from './data-table.ts';
import { type ParsedTemplate, parseTemplate, type Reference } from './liquid/engine.ts';
import { describeError, type Finding, notLiquidHint } from './liquid/errors.ts';
import { findIgnoredText } from './liquid/ignored-text.ts';
import { lintTemplate } from './liquid/lint.ts';
import type { Use } from './liquid/values.ts';
import type { ProfileSettings } from './schema.ts';
import { type Locate, located, Template } from './template.ts';

const variableNames = [
  'identity',
  'data',
  'extensions',
  'tpm',
  'labels',
  'facts',
  'rows',
  'vars',
  'secrets',
  'claims',
];
/** A template that reads one of these is parsed strictly. */
const newerVariables = ['rows', 'vars', 'secrets', 'claims'];
// Converting the rows for templates blocks the event loop.
/** The cells of the data file, if a template uses `rows`. @limit profiles The profiles are rejected. */
export const maxCellsInRows = 1_000_000;
const maxWarnings = 1_000;
/** The warnings about one template. @limit profiles The others are not reported. */
const maxWarningsOfTemplate = 10;

interface Entry {
  readonly parsed: ParsedTemplate | undefined;
  readonly ignored: readonly Finding[];
  /** The linter's findings, by the types of the variables that the template reads. */
  readonly findings: Map<string, readonly Finding[]>;
}

export class TemplateLoader {
  readonly warnings: ProfileError[] = [];
  readonly #table: DataTable | undefined;
  readonly #caseVariants: CaseVariants;
  readonly #entries = new Map<string, Entry | Finding>();

  constructor(table: DataTable | undefined) {
    this.#table = table;
    this.#caseVariants = new CaseVariants(table);
  }

  /** @throws ProfileError for a syntax error, or for a variable that no node of the profile can have */
  load(text: string, use: Use, locate: Locate, profile: ProfileSettings): Template {
    const entry = this.#entries.getOrInsertComputed(text, () => parse(text));
    if ('message' in entry) throw located(entry, locate);
    for (const reference of entry.parsed?.references ?? []) {
      const problem = this.#problemOf(reference, profile);
      if (problem !== undefined) throw located({ row: reference.row, ...problem }, locate);
    }
    if (this.warnings.length < maxWarnings)
      for (const finding of this.#lint(entry, profile.vars)) this.warnings.push(located(finding, locate));
    return new Template(text, entry.parsed, use, locate);
  }

  #lint({ parsed, ignored, findings }: Entry, vars: ProfileSettings['vars']): readonly Finding[] {
    if (parsed === undefined) return [];
    const used = parsed.references
      .filter(({ name }) => name === 'vars')
      .map(({ key }) => (key === undefined ? vars : vars?.[key]));
    // The values matter only if they can select rows.
    const readsRows = parsed.references.some(({ name }) => name === 'rows');
    const types = JSON.stringify(used, (_key, value: unknown) =>
      readsRows || typeof value === 'object' ? value : typeof value,
    );
    const typeOfColumn = (column: string) =>
      this.#table?.columns.includes(column) ? (this.#table.types.get(column) ?? 'untyped') : undefined;
    return findings.getOrInsertComputed(types, () =>
      [
        ...ignored,
        ...lintTemplate(parsed.nodes, {
          vars,
          typeOfColumn,
          hasNumbers: this.#hasNumbers,
          caseVariants: this.#caseVariants,
        }),
      ].slice(0, maxWarningsOfTemplate),
    );
  }

  /** Judges a column by its first row. */
  readonly #hasNumbers = (column: string): boolean => {
    const [first] = this.#table?.rows.values() ?? [];
    return /^\d+$/.test(first?.cells[this.#table?.columns.indexOf(column) ?? 0] ?? '');
  };

  #problemOf(reference: Reference, profile: ProfileSettings): Omit<Finding, 'row'> | undefined {
    const { name, key } = reference;
    if (variableNames.includes(name)) {
      const problem = this.#whyUndefined(reference, profile);
      return problem
        ? { message: `undefined variable: ${key ? `${name}.${key}` : name}: ${problem}` }
        : undefined;
    }
    const groups = {
      data: this.#table?.columns,
      vars: Object.keys(profile.vars ?? {}),
      secrets: profile.secrets,
    };
    const [group] = Object.entries(groups).find(([, names]) => names?.includes(name)) ?? [];
    const hint = group
      ? `; did you mean ${group}.${name}?`
      : suggestion(name, variableNames) || `; expected one of ${variableNames.join(', ')}${notLiquidHint}`;
    return { message: `undefined variable${hint}`, detail: `undefined variable: ${name}${hint}` };
  }

  #whyUndefined(
    { name, key, isOptional }: Reference,
    { name: profile, match, vars = {}, secrets = [] }: ProfileSettings,
  ): string | undefined {
    const table = this.#table;
    if (name === 'rows') {
      if (table === undefined) return 'the profiles file names no data file';
      const cells = table.rows.size * table.columns.length;
      return cells > maxCellsInRows
        ? `the data file has ${cells} cells; the limit for rows is ${maxCellsInRows}`
        : undefined;
    }
    if (name === 'claims' && match.join === undefined)
      return `the profile ${profile} names no join rule under match`;
    if (name === 'secrets' && secrets.length === 0) return `the profile ${profile} lists no secrets`;
    if (key === undefined) return undefined;
    if (name === 'secrets' && !secrets.includes(key)) {
      const dotted = secrets.find((each) => each.startsWith(`${key}.`));
      return dotted
        ? `write secrets["${dotted}"]`
        : `the profile ${profile} does not list it under secrets${suggestion(key, secrets)}`;
    }
    if (name === 'vars' && !isOptional && !Object.hasOwn(vars, key))
      return `the profile ${profile} does not set it under vars${suggestion(key, Object.keys(vars))}`;
    return name === 'data' ? columnProblem(key, table?.columns) : undefined;
  }
}

function parse(text: string): Entry | Finding {
  try {
    const parsed = /\{[{%]/.test(text) ? parseTemplate(text) : undefined;
    const ignored = findIgnoredText(parsed?.nodes ?? []);
    // Any other template only gets a warning, because a stored revision must keep its output.
    const isStrict = parsed?.references.some(({ name }) => newerVariables.includes(name));
    return (isStrict && ignored[0]) || { parsed, ignored, findings: new Map() };
  } catch (error) {
    return describeError(error, text, 'PARSE');
  }
}
