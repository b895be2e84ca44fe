// Defines the rules for inserted text, and the values that carry more than their text through a template.

import { Drop, toValue } from 'liquidjs';
import { isMap } from '../../../../../shared/json.ts';

/** A failure whose message contains neither a value nor the template's text. */
export class TemplateError extends Error {
  override readonly name = 'TemplateError';
  readonly reason = 'TEMPLATE_FAILED';
}

export const controlCharacter = /[^\P{Cc}\t]|[\u2028\u2029]/u;

/** The text that a value must not contain, for each use of a template's output. */
export const rules = {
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
  command: {
    forbidden: /[^\w@%+=:,./-]/,
    problem:
      'may have only letters, digits and "_@%+=:,./-", because a shell or the agent would interpret other characters',
  },
} as const;

export type Use = keyof typeof rules;

/** Text that is exempt from the rules: the site's own, or a capture whose values were already checked. */
export class TrustedText extends Drop {
  readonly #text: string;

  constructor(text: string) {
    super();
    this.#text = text;
  }

  override valueOf(): string {
    return this.#text;
  }

  /** The filter `join` calls this. */
  override toString(): string {
    return this.#text;
  }

  toJSON(): string {
    return this.#text;
  }

  get size(): number {
    return this.#text.length;
  }
}

/** Exempts every string in JSON data from the rules. */
export function trusted(value: unknown, use: Use): unknown {
  if (typeof value === 'string')
    return value !== '' && rules[use].forbidden.test(value) ? new TrustedText(value) : value;
  if (Array.isArray(value)) return value.map((item) => trusted(item, use));
  if (value instanceof Drop || !isMap(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, trusted(inner, use)]));
}

/** Stands in for a secret, and for anything that a filter derives from it. */
export class MaskedSecret extends TrustedText {
  readonly #label: string;

  constructor(label: string, text = `[secret ${label}]`) {
    super(text);
    this.#label = label;
  }

  /** The mask shows the filter and its other values, so that a diff notices when they change. */
  static filtered(filter: string, values: readonly unknown[]): MaskedSecret {
    const [input, ...rest] = values.map((value) =>
      value instanceof MaskedSecret ? value.#label : JSON.stringify(value),
    );
    return new MaskedSecret(`${input} | ${filter}${rest.length > 0 ? `: ${rest.join(', ')}` : ''}`);
  }

  override liquidMethodMissing(): MaskedSecret {
    return this;
  }
}

const maxListedLines = 10;

/**
 * The empty cells of a number column. It is nil, except that Liquid would order nil like 0. The cells share one instance,
 * because `uniq` and `group_by` compare by identity.
 */
export class EmptyNumber extends Drop {
  readonly #column: string;
  readonly #file: string;
  readonly #lines: number[] = [];

  constructor(column: string, file: string) {
    super();
    this.#column = column;
    this.#file = file;
  }

  /** Records where one of the cells is, for the error. */
  at(line: number): this {
    if (this.#lines.length <= maxListedLines) this.#lines.push(line);
    return this;
  }

  override valueOf(): null {
    return null;
  }

  toJSON(): null {
    return null;
  }

  override toString(): never {
    throw this.error;
  }

  get error(): TemplateError {
    const lines = this.#lines.map((line, index) => (index < maxListedLines ? line : 'others')).join(', ');
    return new TemplateError(
      `the column ${this.#column} of ${this.#file} is empty on line ${lines}; use the filter default, or compact for a list`,
    );
  }

  equals(other: unknown): boolean {
    return (toValue(other) ?? '') === '';
  }

  gt(): never {
    throw this.error;
  }

  geq(): never {
    throw this.error;
  }

  lt(): never {
    throw this.error;
  }

  leq(): never {
    throw this.error;
  }
}
