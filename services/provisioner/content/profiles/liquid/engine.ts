// Parses and renders Liquid. Every inserted value is checked against the place where it is used, so that text from a node
// cannot add a line, leave a directory or widen a name.

import {
  CaptureTag,
  Context,
  Liquid,
  type Template as Node,
  Parser,
  Token,
  Tokenizer,
  TypeGuards,
  toValue,
  toValueSync,
  Value,
} from 'liquidjs';
import { LineCounter } from 'yaml';
import { memoizeLast } from '../../../../../shared/memoize-last.ts';
import { maxFilesBytes } from '../../../../../shared/model/node-files.ts';
import { pathKey } from './filter-call.ts';
import { adaptFilters, notANumber } from './filters.ts';
import { maxAllocation, type RenderBudget } from './render-budget.ts';
import { type Chain, shareFilters } from './shared-list.ts';
import { EmptyNumber, MaskedSecret, rules, TemplateError, TrustedText, trusted, type Use } from './values.ts';

/** The first use of a variable such as `data`, or of one of its keys. */
export interface Reference {
  readonly name: string;
  /** Undefined if there is none, or if it is computed. */
  readonly key: string | undefined;
  readonly row: number;
  /** True if the template gives it a default somewhere. */
  readonly isOptional: boolean;
}

export interface ParsedTemplate {
  readonly nodes: Node[];
  readonly references: readonly Reference[];
  /** False if a single step could take much longer than a copy of its values. */
  readonly isSimple: boolean;
}

/**
 * The characters and list items that one template's filters and ranges may allocate. A node's facts can set their
 * size.
 */

/** Counts inserted and captured text, which may be larger. */
function countText(context: Context, text: string): void {
  const total = context.getRegister<number>('characters') + text.length;
  if (total > 2 * maxFilesBytes) throw new TemplateError('the template builds too much text');
  context.setRegister('characters', total);
}

function checkOutput(this: { context: Context }, output: unknown): string {
  const value: unknown = toValue(output);
  if (output instanceof EmptyNumber) throw output.error;
  if (output instanceof MaskedSecret)
    this.context.setRegister('masks', this.context.getRegister('masks', 0) + 1);
  if (value === null || value === undefined)
    throw new TemplateError('the value is null; use the filter default');
  if (typeof value === 'object')
    throw new TemplateError('the value is a list or a map; use the filter join or json');
  const text = String(value);
  countText(this.context, text);
  const { forbidden, problem } = rules[this.context.getRegister<Use>('use')];
  if (!(output instanceof TrustedText) && forbidden.test(text))
    throw new TemplateError(`the value ${problem}`);
  return text;
}

export const liquid = new Liquid({
  strictVariables: true,
  strictFilters: true,
  templates: {},
  outputEscape: checkOutput,
});

adaptFilters(liquid);
shareFilters(liquid);

for (const name of ['include', 'render', 'layout']) {
  liquid.registerTag(name, {
    parse: () => {
      throw new TemplateError(`${name} is not available, because a template cannot read other files`);
    },
    render: () => '',
  });
}

liquid.registerTag(
  'capture',
  class extends CaptureTag {
    override *render(context: Context): Generator<unknown, void, string> {
      const masks = context.getRegister('masks', 0);
      yield* super.render(context);
      const scope = context.bottom() as Record<string, unknown>;
      const text = String(scope[this.variable]);
      countText(context, text);
      const isMasked = context.getRegister('masks', 0) > masks;
      scope[this.variable] = isMasked
        ? new MaskedSecret(JSON.stringify(text), text)
        : trusted(text, context.getRegister<Use>('use'));
    }
  },
);

const linesOf = memoizeLast((text: string): LineCounter => {
  const lines = new LineCounter();
  lines.addNewLine(0);
  for (const { index } of text.matchAll(/\n/g)) lines.addNewLine(index + 1);
  return lines;
});

// The library scans from the start of the template for each variable's position, which takes quadratic time.
Token.prototype.getPosition = function (this: Token): number[] {
  const { line, col } = linesOf(this.input).linePos(this.begin);
  return [line, col];
};

/** @throws the library's errors, which can quote the text */
export function parseTemplate(text: string): ParsedTemplate {
  const tokens = new Tokenizer(text, liquid.options.operators).readTopLevelTokens(liquid.options).reverse();
  // The parser takes each token with `shift`, which would move all the others in a long list.
  const nodes = new Parser(liquid).parseTokens(Object.assign(tokens, { shift: tokens.pop }));
  const optional = new Set<string>();
  allowDefaults(nodes, optional);
  const references = new Map<string, Reference>();
  for (const { segments, location } of Object.values(
    liquid.analyzeSync(nodes, { partials: false }).globals,
  ).flat()) {
    const [name, key] = segments.map((segment) => (typeof segment === 'string' ? segment : undefined));
    const id = `${name}.${key}`;
    // `continue` is the keyword in `offset: continue`.
    if (name !== undefined && name !== 'continue' && !references.has(id))
      references.set(id, { name, key, row: location.row, isOptional: optional.has(id) });
  }
  return { nodes, references: [...references.values()], isSimple: isSimple(text) };
}

/** @throws the library's errors, which can quote the text and the values */
export function renderTemplate(
  parsed: ParsedTemplate,
  scope: object,
  use: Use,
  budget: RenderBudget,
): string {
  const render = () => liquid.renderSync(parsed.nodes, createContext(scope, use, budget));
  return parsed.isSimple ? budget.measure(render) : budget.measureInterruptibly(render);
}

/** Applies recorded filters to a list, outside any template. @throws like {@link renderTemplate} */
export function applyChain(list: readonly unknown[], chain: Chain, budget: RenderBudget): unknown {
  const context = createContext({}, 'text', budget);
  const readItem = context._get.bind(context);
  let result: unknown = list;
  for (const { text, values } of chain) {
    context._get = (path) => values[pathKey(path)] ?? readItem(path);
    const [filter] = new Value(`nil | ${text}`, liquid).filters;
    result = toValueSync(filter?.render(result, context));
  }
  return result;
}

function createContext(scope: object, use: Use, budget: RenderBudget): Context {
  const context = new TimedContext(
    scope,
    liquid.options,
    { sync: true, memoryLimit: maxAllocation },
    { liquid },
  );
  context.budget = budget;
  context.renderLimit.check = () => budget.check();
  const allocate = context.memoryLimit.use.bind(context.memoryLimit);
  // Liquid reports the size of each range here, and would take one whose bound is not a number as empty.
  context.memoryLimit.use = (size) => {
    if (Number.isNaN(size)) throw new TemplateError(`a range needs a number, ${notANumber}`);
    budget.checkTime();
    allocate(size);
    if (size > 0) context.setRegister('allocated', context.getRegister('allocated', 0) + Number(size));
  };
  context.setRegister('use', use);
  context.setRegister('characters', 0);
  return context;
}

/** Checks the time for each item of a filter such as `where` or `where_exp`, which gives each item a scope. */
class TimedContext extends Context {
  budget: RenderBudget | undefined;

  override push(scope: object): ReturnType<Context['push']> {
    this.budget?.checkTime();
    return super.push(scope);
  }

  override spawn(scope?: object): Context {
    this.budget?.checkTime();
    return super.spawn(scope);
  }
}

const simpleFilters =
  /^(?:default|append|prepend|upcase|downcase|capitalize|[lr]?strip|strip_newlines|size|first|last|split|join|json|base64_encode|plus|minus|times|divided_by|modulo)$/;

/** Judges by the text, which includes the expressions that filters take as strings. */
function isSimple(text: string): boolean {
  const filters = [...text.matchAll(/\|\s*(\w+)/g)].map(([, name = '']) => name);
  const isCostly = (name: string) => Object.hasOwn(liquid.filters, name) && !simpleFilters.test(name);
  return !filters.some(isCostly) && !/\b(?:rows|contains)\b/.test(text);
}

export function childrenOf(node: Node): Node[] {
  return node.children === undefined ? [] : toValueSync(node.children(false, true));
}

/** Lets `default` replace an undefined variable. Liquid's own option for this also hides typos in conditions. */
function allowDefaults(nodes: readonly Node[], optional: Set<string>): void {
  for (const node of nodes) {
    for (const argument of node.arguments?.() ?? []) {
      if (!(argument instanceof Value) || argument.filters[0]?.name !== 'default') continue;
      argument.value = (context) => Value.prototype.value.call(argument, context, true);
      for (const { literalPath = [] } of argument.initial.postfix.filter(TypeGuards.isPropertyAccessToken))
        optional.add(literalPath.slice(0, 2).join('.'));
    }
    allowDefaults(childrenOf(node), optional);
  }
}
