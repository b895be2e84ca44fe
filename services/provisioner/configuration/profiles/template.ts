// Compiles and renders Liquid templates. Every inserted value is checked against the place where it is used, so that text
// from a node cannot add a line, leave a directory or widen a name.

import {
  CaptureTag,
  Context,
  Drop,
  Liquid,
  LiquidError,
  type Template as Node,
  toValue,
  toValueSync,
  Value,
} from 'liquidjs';
import { suggestion } from '../../../../shared/config/nearest.js';
import { messageOf } from '../../../../shared/errors.js';
import { maxFilesBytes } from '../../../../shared/model/node-files.js';
import { printable } from '../../../../shared/telemetry/printable.js';
import { clip } from '../../../../shared/text.js';
import { ProfileError } from '../../model/profile.js';

/** The variables of one node. */
export interface Variables {
  readonly identity: string;
  /** Undefined if the node has no row. */
  readonly data: Readonly<Record<string, string>> | undefined;
  readonly extensions: unknown;
  /** Undefined if the node did not enrol with a TPM. */
  readonly tpm?: unknown;
  readonly labels: Readonly<Record<string, string>>;
  readonly facts: unknown;
}

const variableNames: readonly (keyof Variables)[] = [
  'identity',
  'data',
  'extensions',
  'tpm',
  'labels',
  'facts',
];

const controlCharacter = /[^\P{Cc}\t]|[\u2028\u2029]/u;

/** The text that a value must not contain, for each use of a template's output. */
const rules = {
  text: {
    forbidden: controlCharacter,
    problem:
      'contains a line break or another control character; use the filter json or strip_newlines, or a for loop',
  },
  line: { forbidden: controlCharacter, problem: 'contains a line break or another control character' },
  path: { forbidden: /[/\p{Cc}\u2028\u2029]|^\.{0,2}$/u, problem: 'is not a single file name' },
  name: {
    forbidden: /[^\w.:-]/,
    problem:
      'may have only letters, digits, ".", ":", "-" and "_", unless it is a data cell without a filter',
  },
} as const;

export type Use = keyof typeof rules;

/** The limits for all templates of one node together. */
export class RenderBudget {
  static readonly maxMs = 500;
  leftMs = RenderBudget.maxMs;
  characters = 2 * maxFilesBytes;
}

/**
 * The characters and list items that one template's filters and ranges may allocate. A node's facts can set their
 * size, and the time limit cannot interrupt them.
 */
const maxAllocation = 5_000_000;

/** Counts inserted and captured text, which may be larger. */
function countText(context: Context, text: string): void {
  const total = context.getRegister<number>('characters') + text.length;
  if (total > 2 * maxFilesBytes) throw new Error('the template builds too much text');
  context.setRegister('characters', total);
}

/** Text that is exempt from the rules: a cell of the data file, or a capture whose values were already checked. */
class TrustedText extends Drop {
  readonly #text: string;

  constructor(text: string) {
    super();
    this.#text = text;
  }

  override valueOf(): string {
    return this.#text;
  }

  toJSON(): string {
    return this.#text;
  }

  get size(): number {
    return this.#text.length;
  }
}

function trusted(text: string, use: Use): string | TrustedText {
  return text !== '' && rules[use].forbidden.test(text) ? new TrustedText(text) : text;
}

function checkOutput(this: { context: Context }, output: unknown): string {
  const value: unknown = toValue(output);
  if (value === null || value === undefined) throw new Error('the value is null; use the filter default');
  if (typeof value === 'object') throw new Error('the value is a list or a map; use the filter join or json');
  const text = String(value);
  countText(this.context, text);
  const { forbidden, problem } = rules[this.context.getRegister<Use>('use')];
  if (!(output instanceof TrustedText) && forbidden.test(text)) throw new Error(`the value ${problem}`);
  return text;
}

const liquid = new Liquid({
  strictVariables: true,
  strictFilters: true,
  templates: {},
  outputEscape: checkOutput,
});

// `raw` would bypass checkOutput. The others would give a node different files at different times.
for (const name of Object.keys(liquid.filters))
  if (/^(?:raw$|sample$|date)/.test(name)) liquid.unregisterFilter(name);

for (const name of ['include', 'render', 'layout']) {
  liquid.registerTag(name, {
    parse: () => {
      throw new Error(`${name} is not available, because a template cannot read other files`);
    },
    render: () => '',
  });
}

liquid.registerTag(
  'capture',
  class extends CaptureTag {
    override *render(context: Context): Generator<unknown, void, string> {
      yield* super.render(context);
      const scope = context.bottom() as Record<string, unknown>;
      const text = String(scope[this.variable]);
      countText(context, text);
      scope[this.variable] = trusted(text, context.getRegister<Use>('use'));
    }
  },
);

/** Lets `default` replace an undefined variable. Liquid's own option for this also hides typos in conditions. */
function allowDefaults(nodes: readonly Node[]): void {
  for (const node of nodes) {
    for (const argument of node.arguments?.() ?? []) {
      if (!(argument instanceof Value) || argument.filters[0]?.name !== 'default') continue;
      argument.value = (context) => Value.prototype.value.call(argument, context, true);
    }
    if (node.children !== undefined) allowDefaults(toValueSync(node.children(false, true)));
  }
}

/** Returns the file and line of a template's row, which starts at 1. */
export type Locate = (row: number) => string;

export class Template {
  readonly use: Use;
  /** The template's text, if it has no Liquid markup. */
  readonly literal: string | undefined;
  /** The names of the variables that it reads, such as `facts`. */
  readonly variables: readonly string[] = [];
  readonly #nodes: Node[] = [];
  readonly #locate: Locate;

  /**
   * @param columns those of the data file; undefined if there is none
   * @throws ProfileError for a syntax error, or for a variable or column that no node can have
   */
  constructor(text: string, use: Use, locate: Locate, columns: readonly string[] | undefined) {
    this.use = use;
    this.#locate = locate;
    this.literal = /\{[{%]/.test(text) ? undefined : text;
    if (this.literal !== undefined) return;
    try {
      this.#nodes = liquid.parse(text);
    } catch (error) {
      throw this.#located(error);
    }
    allowDefaults(this.#nodes);
    const { globals } = liquid.analyzeSync(this.#nodes, { partials: false });
    this.variables = Object.keys(globals);
    for (const { segments, location } of Object.values(globals).flat()) {
      const problem = variableProblem(segments, columns);
      if (problem !== undefined) throw new ProfileError(`${locate(location.row)}: ${problem}`);
    }
  }

  /** @throws ProfileError with the file and line */
  render(variables: Variables, budget: RenderBudget): string {
    const text = this.literal ?? this.#evaluate(variables, budget);
    budget.characters -= text.length;
    if (budget.characters < 0 || text.length > maxFilesBytes)
      throw new ProfileError(`${this.#locate(1)}: the output is too large; the limit is 16 MiB`);
    if (this.use !== 'text' && controlCharacter.test(text))
      throw new ProfileError(`${this.#locate(1)}: the result ${rules.line.problem}`);
    return text;
  }

  #evaluate(variables: Variables, budget: RenderBudget): string {
    const cells = Object.entries(variables.data ?? {}).map(([column, cell]) => [
      column,
      trusted(cell, this.use),
    ]);
    const { identity, extensions, tpm, labels } = variables;
    // The first use of the facts parses them, which can take longer than the rendering.
    const facts = this.variables.includes('facts') ? variables.facts : undefined;
    const scope = { identity, extensions, tpm, labels, facts, data: Object.fromEntries(cells) };
    const startedAt = performance.now();
    const limits = { sync: true, renderLimit: budget.leftMs, memoryLimit: maxAllocation };
    const context = new Context(scope, liquid.options, limits, { liquid });
    context.setRegister('use', this.use);
    context.setRegister('characters', 0);
    try {
      return liquid.renderSync(this.#nodes, context);
    } catch (error) {
      const lacksRow =
        variables.data === undefined && messageOf(error).startsWith('undefined variable: data');
      throw this.#located(error, lacksRow ? `; the data file has no row for ${variables.identity}` : '');
    } finally {
      budget.leftMs -= performance.now() - startedAt;
    }
  }

  #located(cause: unknown, hint = ''): ProfileError {
    const [row = 1] = cause instanceof LiquidError ? cause.token.getPosition() : [];
    const message = messageOf(cause)
      .replace(/, line:\d+, col:\d+$/, '')
      // The library quotes the text after an unclosed delimiter, which may be secret.
      .replace(/^(output|tag|raw) ".*" not closed$/s, 'the $1 that starts here is not closed')
      .replace('template render limit exceeded', `rendering took more than ${RenderBudget.maxMs} ms`)
      .replace('memory alloc limit exceeded', 'the template builds too much text, or too long a list');
    // A variable's name can come from a node.
    return new ProfileError(`${this.#locate(row)}: ${printable(clip(message, 300))}${hint}`, { cause });
  }
}

function variableProblem(
  [name, column]: readonly unknown[],
  columns: readonly string[] | undefined,
): string | undefined {
  // `continue` is the keyword in `offset: continue`.
  if (typeof name !== 'string' || name === 'continue') return undefined;
  if (!variableNames.some((known) => known === name)) {
    const hint = suggestion(name, variableNames) || `; expected one of ${variableNames.join(', ')}`;
    return `undefined variable: ${name}${columns?.includes(name) ? `; did you mean data.${name}?` : hint}`;
  }
  const problem = name === 'data' && typeof column === 'string' ? columnProblem(column, columns) : undefined;
  return problem && `undefined variable: data.${column}: ${problem}`;
}

/** Returns undefined if the data file has the column. */
export function columnProblem(column: string, columns: readonly string[] | undefined): string | undefined {
  if (columns === undefined) return 'the profiles file names no data file';
  if (columns.includes(column)) return undefined;
  const named = columns.filter((each) => each !== '');
  return `the data file has no such column${suggestion(column, named) || `; it has ${clip(named.join(', '), 300)}`}`;
}
