// Analyses one call of a filter: the variables on which its result depends, and the cells that it requires of an item.

import {
  type Context,
  evalToken,
  type Filter,
  type Liquid,
  type Token,
  TypeGuards,
  toValueSync,
  Value,
} from 'liquidjs';

/** The `this` of a filter's handler. */
export interface FilterSite {
  readonly context: Context;
  readonly token: { readonly name: string; readonly args: Filter['args']; getText(): string };
  readonly liquid: Liquid;
}

type Scalar = string | number | boolean;

/** A call that gives the same result for the same input, in any template. It is JSON data. */
export interface FilterCall {
  /** As written, such as `where: "rack", data.rack`. */
  readonly text: string;
  /** The value of each variable, by its {@link pathKey}. */
  readonly values: Readonly<Record<string, Scalar | readonly Scalar[]>>;
}

/** The filter ignores every item whose property has another value. */
export interface Equality {
  readonly property: string;
  readonly value: Scalar;
}

/** The arguments of a filter such as `where_exp`. */
interface ItemExpression {
  readonly itemName: string;
  readonly value: Value;
}

const selectingFilters = /^(?:where|find|find_index|has)(?:_exp)?$/;
const maxListLength = 100;

export function pathKey(path: readonly unknown[]): string {
  return JSON.stringify(path);
}

/**
 * Returns undefined if the result depends on a computed key, or on a value such as a map.
 *
 * @throws the library's errors, for an invalid expression or an undefined variable
 */
export function describeCall(site: FilterSite, args: readonly unknown[]): FilterCall | undefined {
  const expression = expressionOf(site, args);
  if (expression?.value.filters.some(({ name }) => name.endsWith('_exp'))) return undefined;
  const values: Record<string, Scalar | readonly Scalar[]> = {};
  for (const operand of [...site.token.args, ...(expression ? outerOperandsOf(expression) : [])]) {
    if (isConstant(operand)) continue;
    const path = pathOf(operand);
    if (path === undefined || path[0] === expression?.itemName) return undefined;
    const value = site.context.getSync(path);
    if (!isScalar(value) && !isShortList(value)) return undefined;
    values[pathKey(path)] = value;
  }
  return { text: site.token.getText().trim(), values };
}

/** Returns the equalities of a call that {@link describeCall} accepts. */
export function equalitiesOf(site: FilterSite, args: readonly unknown[]): Equality[] {
  if (!selectingFilters.test(site.token.name)) return [];
  const expression = expressionOf(site, args);
  if (expression !== undefined) return requiredEqualities(expression, site.context);
  const [property, value] = args;
  return typeof property === 'string' && isScalar(value) ? [{ property, value }] : [];
}

function expressionOf({ token, liquid }: FilterSite, args: readonly unknown[]): ItemExpression | undefined {
  if (!token.name.endsWith('_exp')) return undefined;
  return { itemName: String(args[0]), value: new Value(String(args[1]), liquid) };
}

/** Returns the operands that do not come from the item. */
function outerOperandsOf({ itemName, value }: ItemExpression): unknown[] {
  const tokens = [...value.initial.postfix, ...value.filters.flatMap(({ args }) => args)];
  return tokens.filter((token) => !TypeGuards.isOperatorToken(token) && pathOf(token)?.[0] !== itemName);
}

/** Finds the comparisons such as `row.rack == data.rack` that only `and` joins to the rest of the expression. */
function requiredEqualities({ itemName, value }: ItemExpression, context: Context): Equality[] {
  if (value.filters.length > 0) return [];
  const compare = (cell: Token | undefined, other: Token | undefined): Equality[] => {
    const [name, property, ...deeper] = pathOf(cell) ?? [];
    if (name !== itemName || typeof property !== 'string' || deeper.length > 0) return [];
    if (pathOf(other)?.[0] === itemName) return [];
    const expected: unknown = toValueSync(evalToken(other, context));
    return isScalar(expected) ? [{ property, value: expected }] : [];
  };
  const stack: { readonly token?: Token; readonly required: Equality[] }[] = [];
  for (const token of value.initial.postfix) {
    if (!TypeGuards.isOperatorToken(token)) {
      stack.push({ token, required: [] });
      continue;
    }
    const operands = stack.splice(token.operator === 'not' ? -1 : -2);
    const [left, right] = operands.map((each) => each.token);
    if (token.operator === 'and') stack.push({ required: operands.flatMap(({ required }) => required) });
    else if (token.operator === '==')
      stack.push({ required: [...compare(left, right), ...compare(right, left)] });
    else stack.push({ required: [] });
  }
  return stack[0]?.required ?? [];
}

function pathOf(token: unknown): (string | number)[] | undefined {
  return TypeGuards.isPropertyAccessToken(token) ? (token.literalPath as (string | number)[]) : undefined;
}

function isConstant(token: unknown): boolean {
  return (
    TypeGuards.isQuotedToken(token) || TypeGuards.isNumberToken(token) || TypeGuards.isLiteralToken(token)
  );
}

function isScalar(value: unknown): value is Scalar {
  return typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
}

function isShortList(value: unknown): value is readonly Scalar[] {
  return Array.isArray(value) && value.length <= maxListLength && value.every(isScalar);
}
