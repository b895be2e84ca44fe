// A template at one place in a profile, and the variables with which it is rendered for a node.

import { LiquidError } from 'liquidjs';
import { maxFilesBytes } from '../../../../shared/model/node-files.ts';
import { printable } from '../../../../shared/telemetry/printable.ts';
import { clip } from '../../../../shared/text.ts';
import { Secret } from '../../../../shared/trust/secret.ts';
import { ProfileError } from '../../model/profile.ts';
import type { DataTable } from './data-table.ts';
import { findCutLines } from './liquid/cut-lines.ts';
import { type ParsedTemplate, renderTemplate } from './liquid/engine.ts';
import { describeError, type Finding } from './liquid/errors.ts';
import type { RenderBudget } from './liquid/render-budget.ts';
import type { Chain } from './liquid/shared-list.ts';
import { controlCharacter, MaskedSecret, rules, trusted, type Use } from './liquid/values.ts';
import { encodeLookup, readRows, typedRow } from './rows.ts';
import type { SecretValue } from './secret-values.ts';

/** The variables of one node. */
export interface Variables {
  readonly identity: string;
  /** Undefined if the node has no row. */
  readonly data: Readonly<Record<string, string>> | undefined;
  readonly extensions: unknown;
  /** Undefined if the node did not enrol with a TPM. */
  readonly tpm?: unknown;
  /** Undefined if the node did not enrol with a JWT. */
  readonly join?: { readonly rule: string; readonly claims: unknown } | undefined;
  readonly labels: Readonly<Record<string, string>>;
  readonly facts: unknown;
}

/** The values that a node's profile provides. */
export interface SharedValues {
  readonly table: DataTable | undefined;
  readonly vars: object | undefined;
  /** The node's verified claims, if the profile names their rule. */
  readonly claims?: unknown;
  /** A secret without a value is masked. */
  readonly secrets: ReadonlyMap<string, SecretValue | undefined>;
  /** Receives the name of each secret that the template evaluates. */
  readonly usedSecrets?: Set<string> | undefined;
  /** Receives the lookups in `rows` on which the result depends, also if the template fails. */
  readonly lookups?: Set<string> | undefined;
}

/** Returns the file and line of a template's row, which starts at 1. */
export type Locate = (row: number) => string;

/** Prefixes a finding with its file and line. */
export function located({ row, message, detail = message }: Finding, locate: Locate): ProfileError {
  const format = (text: string) => `${locate(row)}: ${printable(clip(text, 500))}`;
  return new ProfileError(format(message), { detail: format(detail) });
}

export class Template {
  readonly use: Use;
  readonly #text: string;
  readonly #parsed: ParsedTemplate | undefined;
  readonly #locate: Locate;
  #hidesLabels = false;

  /** @param parsed undefined if the text has no Liquid markup */
  constructor(text: string, parsed: ParsedTemplate | undefined, use: Use, locate: Locate) {
    this.#text = text;
    this.#parsed = parsed;
    this.use = use;
    this.#locate = locate;
  }

  /** The template's text, if it has no Liquid markup. */
  get literal(): string | undefined {
    return this.#parsed === undefined ? this.#text : undefined;
  }

  /** Returns true if it reads one of these variables, such as `facts`. */
  reads(...names: readonly string[]): boolean {
    return this.#parsed?.references.some(({ name }) => names.includes(name)) ?? false;
  }

  /** The secrets that it names. */
  get secretNames(): string[] {
    return this.#parsed?.references.flatMap(({ name, key }) => (name === 'secrets' ? (key ?? []) : [])) ?? [];
  }

  /** True if it takes the node's identity as the name of a secret. */
  get selectsSecretByIdentity(): boolean {
    return this.reads('secrets') && /\bsecrets\[\s*identity\s*\]/.test(this.#text);
  }

  /** The file and line of each tag that leaves an empty line after a backslash. */
  get cutLines(): string[] {
    if (this.#parsed === undefined || !this.#text.includes('\\')) return [];
    return findCutLines(this.#parsed.nodes).map((row) => this.#locate(row));
  }

  /** Withholds the node's labels. A check with {@link reads} is not enough, because it misses a computed name. */
  hideLabels(): void {
    this.#hidesLabels = true;
  }

  /** @throws ProfileError with the file and line */
  render(variables: Variables, shared: SharedValues, budget: RenderBudget): string {
    const text = this.#parsed ? this.#evaluate(this.#parsed, variables, shared, budget) : this.#text;
    budget.characters -= text.length;
    if (budget.characters < 0 || text.length > maxFilesBytes)
      throw new ProfileError(`${this.#locate(1)}: the output is too large; the limit is 16 MiB`);
    if (this.use !== 'text' && this.use !== 'command' && controlCharacter.test(text))
      throw new ProfileError(`${this.#locate(1)}: the result ${rules.line.problem}`);
    return text;
  }

  #evaluate(
    parsed: ParsedTemplate,
    variables: Variables,
    { table, vars, claims, secrets, usedSecrets, lookups }: SharedValues,
    budget: RenderBudget,
  ): string {
    const { identity, extensions, tpm, labels, data } = variables;
    const { use } = this;
    const rows = table && this.reads('rows') ? readRows(table, use) : undefined;
    const scope = {
      identity,
      extensions,
      tpm,
      claims,
      labels: this.#hidesLabels ? undefined : labels,
      // The first use of the facts parses them, which can take longer than the rendering.
      facts: this.reads('facts') ? variables.facts : undefined,
      data: typedRow(data, table, use),
      vars: vars && cached(vars, use, () => trusted(vars, use)),
      rows: rows?.list,
      // A template that reaches for the secrets in a way that the parser misses has no protection, so it gets none.
      secrets: this.reads('secrets') ? reveal(secrets, use, usedSecrets) : undefined,
    };
    try {
      return renderTemplate(parsed, scope, use, budget);
    } catch (error) {
      const cause = error instanceof LiquidError ? error.originalError : error;
      if (cause instanceof ProfileError) throw cause;
      const { row, message } = describeError(error, this.#text, 'RENDER');
      throw located(
        { row, message: message + hintFor(message, variables, Object.keys(scope)) },
        this.#locate,
      );
    } finally {
      for (const chain of rows?.usedChains ?? [])
        lookups?.add(encodeLookup(use, this.#withoutSecrets(chain, [identity, data, vars, labels, claims])));
    }
  }

  /** Lookups are stored, so a chain ends before the first value that could come from a secret. */
  #withoutSecrets(chain: Chain, otherSources: unknown): Chain {
    if (!this.reads('secrets')) return chain;
    const knownText = this.#text + JSON.stringify(otherSources);
    const isUnknown = (value: unknown) => !knownText.includes(String(value));
    const end = chain.findIndex(({ values }) => Object.values(values).flat().some(isUnknown));
    return end === -1 ? chain : chain.slice(0, end);
  }
}

/** @param globals the names of the variables that a template does not assign itself */
function hintFor(message: string, { identity, data }: Variables, globals: readonly string[]): string {
  if (data === undefined && message.startsWith('undefined variable: data'))
    return `; the data file has no row for ${identity}`;
  const name = /^undefined variable: ([\w-]+)$/.exec(message)?.[1];
  return name === undefined || globals.includes(name)
    ? ''
    : '; check that it was assigned a value, and that find or first has found a row';
}

/** A missing secret fails only if the template uses it, because a profile can list secrets that only some of its nodes need. */
function reveal(secrets: SharedValues['secrets'], use: Use, used: Set<string> | undefined): object {
  const revealed = {};
  for (const [name, value] of secrets) {
    const get = () => {
      used?.add(name);
      if (value === undefined) return new MaskedSecret(name);
      if (value instanceof Secret) return trusted(value.reveal(), use);
      throw new ProfileError(`the secret ${name} is missing: ${value.problem}`, { reason: 'SECRET_MISSING' });
    };
    Object.defineProperty(revealed, name, { get: once(get), enumerable: true });
  }
  return revealed;
}

/** Filters such as `uniq` compare by identity. */
function once(compute: () => unknown): () => unknown {
  let value: unknown;
  return () => {
    value ??= compute();
    return value;
  };
}

const conversions = new WeakMap<object, Partial<Record<Use, unknown>>>();

/** Converts a shared value once for all nodes. Liquid cannot change it. */
function cached(source: object, use: Use, convert: () => unknown): unknown {
  const byUse = conversions.getOrInsert(source, {});
  byUse[use] ??= convert();
  return byUse[use];
}
