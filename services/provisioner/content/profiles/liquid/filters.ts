// Adapts Liquid's filters: arithmetic accepts only numbers, and a masked secret stays masked.

import { type Context, type Liquid, toValue, toValueSync } from 'liquidjs';
import { EmptyNumber, MaskedSecret, TemplateError } from './values.ts';

/** `raw` would bypass the rules for inserted text. The others would give a node different files at different times. */
const removedFilters = /^(?:raw$|sample$|date)/;

/** The filters for which an empty number cell has a meaning. */
const nilFilters = /^(?:default|json|plus|where|reject|find|has|push)$/;

export const arithmeticFilters: ReadonlySet<string> = new Set([
  'abs',
  'at_least',
  'at_most',
  'ceil',
  'divided_by',
  'floor',
  'minus',
  'modulo',
  'plus',
  'round',
  'sum',
  'times',
]);

/** The shared end of the "needs a number" messages. */
export const notANumber =
  'but the value is not one; if it is a data cell, give its column a type under columns';

export function adaptFilters(liquid: Liquid): void {
  for (const [name, filter] of Object.entries(liquid.filters)) {
    if (removedFilters.test(name)) {
      liquid.unregisterFilter(name);
      continue;
    }
    const handler = typeof filter === 'function' ? filter : filter.handler;
    liquid.registerFilter(name, function (...values: [unknown, ...unknown[]]) {
      if ((name === 'default' ? values.slice(0, 1) : values).some((value) => value instanceof MaskedSecret)) {
        const masked = MaskedSecret.filtered(name, values);
        this.context.memoryLimit.use(masked.size);
        return masked;
      }
      const empty = values.find((value) => value instanceof EmptyNumber);
      if (empty && !nilFilters.test(name)) throw empty.error;
      if (!arithmeticFilters.has(name)) return handler.apply(this, values);
      for (const operand of operandsOf(name, values, this.context)) checkNumber(name, operand);
      // Liquid would read only the integer at the start of text such as ".5" or "1e3". Only `sum` converts with Number.
      const numbers = name === 'sum' ? values : values.map((value) => Number(toValue(value)));
      const result: unknown = toValueSync(handler.apply(this, numbers as typeof values));
      if (Number.isFinite(result)) return result;
      throw new TemplateError(`${name} has no numeric result, as after a division by zero`);
    });
  }
}

function operandsOf(name: string, values: readonly unknown[], context: Context): readonly unknown[] {
  const [input, argument] = values;
  // This is Liquid's idiom for converting text to a number.
  if (name === 'plus' && argument === 0 && (input === '' || input instanceof EmptyNumber)) return [];
  // Its third value is a flag.
  if (name === 'divided_by') return [input, argument];
  if (name !== 'sum') return values;
  const items = [toValue(input)].flat();
  return argument
    ? items.map((item) => toValueSync(context._getFromScope(item, String(toValue(argument)), false)))
    : items;
}

function checkNumber(filter: string, operand: unknown): void {
  if (operand instanceof EmptyNumber) throw operand.error;
  const value: unknown = toValue(operand);
  const text = typeof value === 'string' || typeof value === 'number' ? String(value).trim() : undefined;
  if (text && Number.isFinite(Number(text))) return;
  const isEmpty = text === '' || value === null || value === undefined;
  throw new TemplateError(
    isEmpty
      ? `${filter} needs a number, but the value is empty; use ${filter === 'sum' ? 'map and compact first' : 'the filter default'}`
      : `${filter} needs a number, ${notANumber}`,
  );
}
