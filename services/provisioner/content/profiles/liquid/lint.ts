// Finds conditions and comparisons that Liquid evaluates without an error, but not as their author expects. It infers types
// through `assign` and `for`, and reports nothing about a value whose type is unknown.

import {
  AssignTag,
  CaseTag,
  type Filter,
  ForTag,
  IfTag,
  type Template as Node,
  Output,
  type Token,
  TypeGuards,
  UnlessTag,
  Value,
} from 'liquidjs';
import { ignoreErrors } from '../../../../../shared/errors.ts';
import { isMap } from '../../../../../shared/json.ts';
import { childrenOf, liquid } from './engine.ts';
import type { Finding } from './errors.ts';
import { arithmeticFilters } from './filters.ts';

export interface LintScope {
  /** Returns `untyped` for a column without a declared type, and undefined if there is no such column. */
  readonly typeOfColumn: (column: string) => 'untyped' | 'text' | 'number' | 'boolean' | undefined;
  readonly hasNumbers: (column: string) => boolean;
  readonly vars: unknown;
  /** These return the line of a row whose cell in `column` differs only in case from a text, or from a cell of another column. */
  readonly caseVariants: {
    ofText(column: string, text: string): number | undefined;
    ofColumn(column: string, other: string): number | undefined;
  };
}

interface Inferred {
  readonly type: 'text' | 'number' | 'boolean' | 'nil' | 'row' | 'rows' | 'labels' | 'vars' | 'unknown';
  /** Names the cell, label or variable. Undefined for a literal. */
  readonly subject?: string;
  readonly isUntyped?: boolean;
  /** True for a string or a number that is written in the expression itself. */
  readonly isLiteral?: boolean;
  /** For `vars`: the map. For text: its value, if it is known. */
  readonly value?: unknown;
  /** Set for a cell that no filter has changed. */
  readonly column?: string | undefined;
}

const unknown: Inferred = { type: 'unknown' };
const textFilters = /^(?:downcase|upcase|capitalize|[lr]?strip|strip_newlines)$/;
const selectingFilters = /^(?:where|reject|find|find_index|has)(?:_exp)?$/;
const columnFilters = /^(?:map|sort|sort_natural|sum|group_by)$/;
const listFilters = /^(?:(?:where|reject)(?:_exp)?|sort|sort_natural|reverse|slice|uniq|compact)$/;
const itemFilters = /^(?:first|last|find|find_exp)$/;

export function lintTemplate(nodes: readonly Node[], scope: LintScope): Finding[] {
  const linter = new Linter(scope);
  linter.visit(nodes);
  return linter.findings;
}

class Linter {
  readonly findings: Finding[] = [];
  readonly #scope: LintScope;
  readonly #variables: Map<unknown, Inferred>;
  /** The position of the next finding. */
  #token: Token | undefined;
  /** The filter, such as `where_exp`, whose expression is being visited. */
  #selectingFilter: string | undefined;

  constructor(scope: LintScope) {
    this.#scope = scope;
    this.#variables = new Map<unknown, Inferred>([
      ['data', { type: 'row' }],
      ['rows', { type: 'rows' }],
      ['labels', { type: 'labels' }],
      ['vars', { type: 'vars', subject: 'vars', value: scope.vars }],
    ]);
  }

  visit(nodes: readonly Node[], isNested = false): void {
    for (const node of nodes) {
      const [first = unknown] = [...(node.arguments?.() ?? [])].map((argument) => {
        this.#token = argument instanceof Value ? argument.initial.postfix[0] : argument;
        const inferred =
          argument instanceof Value
            ? this.#value(argument, node instanceof Output || node instanceof AssignTag)
            : this.#operand(argument);
        if (node instanceof IfTag || node instanceof UnlessTag) this.#condition(inferred);
        return inferred;
      });
      for (const token of node instanceof CaseTag ? node.branches.flatMap(({ values }) => values) : []) {
        this.#token = token;
        this.#comparison('==', first, this.#operand(token));
      }
      for (const { content } of node.localScope?.() ?? []) {
        // Within a block, the variable may also keep its earlier value.
        const isCertain = !isNested || (this.#variables.get(content) ?? first).type === first.type;
        this.#variables.set(
          content,
          node instanceof AssignTag && isCertain ? { ...first, isLiteral: false } : unknown,
        );
      }
      const item = first.type === 'rows' ? 'row' : 'unknown';
      this.#with(node instanceof ForTag ? node.variable : '', { type: item }, () =>
        this.visit(childrenOf(node), true),
      );
    }
  }

  #with(name: string, inferred: Inferred, visit: () => void): void {
    const outer = this.#variables.get(name) ?? unknown;
    this.#variables.set(name, inferred);
    visit();
    this.#variables.set(name, outer);
  }

  /** @param isResult true if the value is inserted or assigned */
  #value({ initial, filters }: Value, isResult = false): Inferred {
    const stack: Inferred[] = [];
    for (const token of initial.postfix) {
      if (!TypeGuards.isOperatorToken(token)) {
        stack.push(this.#operand(token));
        continue;
      }
      const { operator } = token;
      const [left = unknown, right = unknown] = stack.splice(operator === 'not' ? -1 : -2);
      if (operator === 'or' && isResult && (right.type === 'text' || right.type === 'number'))
        this.#warn('"or" gives true or false, not one of its values; use the filter default');
      else if (['and', 'or', 'not'].includes(operator))
        for (const each of [left, right]) this.#condition(each);
      else if (operator !== 'contains') this.#comparison(operator, left, right);
      if (this.#selectingFilter !== undefined && (operator === '==' || operator === '!='))
        this.#caseOfRows(this.#selectingFilter, left, right);
      stack.push({ type: 'boolean' });
    }
    return filters.reduce((input, filter) => this.#filter(input, filter), stack[0] ?? unknown);
  }

  #operand(token: unknown): Inferred {
    if (TypeGuards.isQuotedToken(token))
      return token.content === '' ? unknown : { type: 'text', isLiteral: true, value: token.content };
    if (TypeGuards.isNumberToken(token)) return { type: 'number', isLiteral: true };
    if (TypeGuards.isLiteralToken(token)) {
      if (typeof token.content === 'boolean') return { type: 'boolean' };
      return ['nil', 'null'].includes(token.literal) ? { type: 'nil' } : unknown;
    }
    const [name, ...keys] = (TypeGuards.isPropertyAccessToken(token) && token.literalPath) || [];
    return keys.reduce(
      (parent: Inferred, key) => this.#property(parent, String(key)),
      this.#variables.get(name) ?? unknown,
    );
  }

  #property(parent: Inferred, key: string): Inferred {
    if (key === 'size' && !(parent.type === 'row' && this.#scope.typeOfColumn(key))) return unknown;
    if (parent.type === 'rows') return { type: 'row' };
    if (parent.type === 'row') return this.#cell(key);
    if (parent.type === 'labels') return { type: 'text', subject: `labels.${key}` };
    const value = isMap(parent.value) ? parent.value[key] : undefined;
    const [type, subject] = [typeof value, `${parent.subject}.${key}`];
    if (type === 'string') return { type: 'text', subject, value };
    return type === 'number' || type === 'boolean' ? { type, subject } : { type: 'vars', subject, value };
  }

  #cell(column: string): Inferred {
    const type = this.#scope.typeOfColumn(column);
    const isUntyped = type === 'untyped';
    if (type !== undefined)
      return { type: isUntyped ? 'text' : type, subject: `the column ${column}`, isUntyped, column };
    this.#warn('the data file has no such column', `the data file has no column ${column}`);
    return unknown;
  }

  #filter(input: Inferred, { name, args }: Filter): Inferred {
    const [first = unknown] = args.map((argument) => this.#operand(argument));
    if (input.type === 'rows') this.#filterOfRows(name, args);
    if (arithmeticFilters.has(name)) return { type: 'number' };
    if (input.type === 'rows' && itemFilters.test(name)) return { type: 'row' };
    if (input.type === 'rows') return listFilters.test(name) ? input : unknown;
    if (input.type === 'text' && textFilters.test(name))
      return { ...input, value: undefined, column: undefined };
    if (name !== 'default') return unknown;
    const isFalse = TypeGuards.isLiteralToken(args[0]) && args[0].content === false;
    if (input.type === 'boolean' && input.subject && args.length === 1 && !isFalse)
      this.#warn(`default also replaces false in ${input.subject}; add allow_false: true`);
    // `default: false` tests whether a value is present.
    return isFalse || first.type === 'nil' ? unknown : input;
  }

  #filterOfRows(name: string, [first, second]: Filter['args']): void {
    if (!TypeGuards.isQuotedToken(first) || first.content.includes('.')) return;
    const { isUntyped, subject } = columnFilters.test(name) ? this.#cell(first.content) : unknown;
    if (isUntyped && name.startsWith('sort') && this.#scope.hasNumbers(first.content))
      this.#warn(`${subject} is text, so 10 sorts before 9; give it a type under columns`);
    if (!selectingFilters.test(name)) return;
    if (name.endsWith('_exp')) {
      const value = TypeGuards.isQuotedToken(second) && ignoreErrors(() => new Value(second.content, liquid));
      this.#selectingFilter = name;
      if (value) this.#with(first.content, { type: 'row' }, () => this.#condition(this.#value(value)));
      this.#selectingFilter = undefined;
    } else if (second === undefined) this.#condition(this.#cell(first.content));
    else {
      const cell = this.#cell(first.content);
      const expected = this.#operand(second);
      this.#comparison('==', cell, expected);
      this.#caseOfRows(name, cell, expected);
    }
  }

  /** A profile's `match` ignores case, so a node can get a role's profile and be left out of that role's list. */
  #caseOfRows(filter: string, left: Inferred, right: Inferred): void {
    const [{ column }, other] = left.column === undefined ? [right, left] : [left, right];
    if (column === undefined || left.type !== 'text' || right.type !== 'text') return;
    const { caseVariants } = this.#scope;
    let line: number | undefined;
    if (typeof other.value === 'string') line = caseVariants.ofText(column, other.value);
    else if (other.column !== undefined) line = caseVariants.ofColumn(column, other.column);
    if (line !== undefined)
      this.#warn(
        `${filter} misses the row on line ${line} of the data file only because of the case of its ${column}; match ignores case, but templates do not, so use one spelling`,
      );
  }

  #condition({ type, subject, isUntyped, isLiteral }: Inferred): void {
    if (isLiteral) this.#warn('a string or a number is always true; write x == "a" or x == "b"');
    let advice = isUntyped ? ', or give it the type boolean under columns' : '';
    if (subject?.startsWith('vars.'))
      advice = ', or set it to true or false, in lower case and without quotes';
    if (type === 'text' && subject)
      this.#warn(
        `${subject} is text, so the condition holds even if it is empty or FALSE; compare it with a string${advice}`,
      );
  }

  #comparison(operator: string, left: Inferred, right: Inferred): void {
    const [{ type, subject, isUntyped }, other] =
      right.isUntyped || !left.subject ? [right, left] : [left, right];
    if (subject === undefined) return;
    if (operator !== '==' && operator !== '!=') {
      if (isUntyped)
        this.#warn(
          `${subject} is text, so ${operator} may not compare it as a number; give it a type under columns`,
        );
      else if (subject.startsWith('labels.') && other.type === 'text')
        this.#warn(`${subject} is text, so ${operator} puts "10" before "9"; compare it with a number`);
      return;
    }
    const scalars: Partial<Record<Inferred['type'], string>> = {
      text: 'text',
      number: 'a number',
      boolean: 'true or false',
    };
    const advice = isUntyped ? '; give it a type under columns' : '';
    if (other.type === 'nil' && isUntyped)
      this.#warn(`${subject} is text, which never equals nil; compare it with ""`);
    if (scalars[type] && scalars[other.type] && type !== other.type)
      this.#warn(`${subject} is ${scalars[type]}, which never equals ${scalars[other.type]}${advice}`);
  }

  #warn(message: string, detail?: string): void {
    const [row = 1] = this.#token?.getPosition() ?? [];
    this.findings.push({ row, message, detail });
  }
}
