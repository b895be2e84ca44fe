// Strict JSON parser that preserves details that JSON.parse loses: member order, duplicate keys, the source text of
// numbers, and error positions.

import { printParseErrorCode, visit } from 'jsonc-parser';

export interface JsonMember {
  readonly key: string;
  readonly value: JsonValue;
}

export type JsonValue =
  | { readonly type: 'object'; readonly members: readonly JsonMember[] }
  | { readonly type: 'array'; readonly items: readonly JsonValue[] }
  | { readonly type: 'string'; readonly value: string }
  /** `text` is the number's source text. */
  | { readonly type: 'number'; readonly text: string }
  | { readonly type: 'boolean'; readonly value: boolean }
  | { readonly type: 'null' };

/** The text is not valid JSON. The message gives the position and the problem, and never quotes the text. */
export class JsonError extends Error {
  override readonly name = 'JsonError';
}

const maxDepth = 1_000;

/** An object or array that is still being parsed. */
interface OpenContainer {
  add(value: JsonValue): void;
  /** In an object, the key of the next value. */
  key: string;
}

/**
 * Parses exactly one JSON value. Rejects comments, trailing commas and a byte order mark. Replaces lone surrogates with
 * U+FFFD, so that every string can be encoded as UTF-8.
 *
 * @throws JsonError with the line and column of the first error
 */
export function parseJson(text: string): JsonValue {
  if (text.startsWith('\ufeff')) throw errorAt(0, 0, 'a byte order mark is not allowed');
  const open: OpenContainer[] = [];
  let root: JsonValue | undefined;

  function add(value: JsonValue): void {
    const parent = open.at(-1);
    if (parent === undefined) root = value;
    else parent.add(value);
  }

  function enter(container: OpenContainer, value: JsonValue, line: number, column: number): void {
    if (open.length === maxDepth) throw errorAt(line, column, `nested more than ${maxDepth} levels deep`);
    add(value);
    open.push(container);
  }

  visit(
    text,
    {
      onObjectBegin: (_offset, _length, line, column) => {
        const members: JsonMember[] = [];
        const container: OpenContainer = {
          key: '',
          add: (value) => members.push({ key: container.key, value }),
        };
        enter(container, { type: 'object', members }, line, column);
      },
      onArrayBegin: (_offset, _length, line, column) => {
        const items: JsonValue[] = [];
        enter({ key: '', add: (value) => items.push(value) }, { type: 'array', items }, line, column);
      },
      onObjectProperty: (key) => {
        const parent = open.at(-1);
        if (parent !== undefined) parent.key = wellFormed(key);
      },
      onObjectEnd: () => {
        open.pop();
      },
      onArrayEnd: () => {
        open.pop();
      },
      onLiteralValue: (value, offset, length) => {
        add(literal(value, text.slice(offset, offset + length)));
      },
      onError: (code, offset, _length, line, column) => {
        throw errorAt(
          line,
          column,
          offset >= text.length ? 'unexpected end of the text' : describeError(printParseErrorCode(code)),
        );
      },
    },
    { disallowComments: true, allowTrailingComma: false },
  );
  if (root === undefined) throw errorAt(0, 0, describeError('ValueExpected'));
  return root;
}

function literal(value: unknown, text: string): JsonValue {
  if (typeof value === 'string') return { type: 'string', value: wellFormed(value) };
  if (typeof value === 'number') return { type: 'number', text };
  if (typeof value === 'boolean') return { type: 'boolean', value };
  return { type: 'null' };
}

function wellFormed(text: string): string {
  return text.replace(/\p{Surrogate}/gu, '\ufffd');
}

/** `line` and `column` are zero-based. */
function errorAt(line: number, column: number, problem: string): JsonError {
  return new JsonError(`line ${line + 1}, column ${column + 1}: ${problem}`);
}

function describeError(code: string): string {
  return errorMessages[code] ?? 'not JSON';
}

const errorMessages: Readonly<Record<string, string>> = {
  InvalidSymbol: 'expected a JSON value',
  InvalidNumberFormat: 'malformed number',
  PropertyNameExpected: 'expected a key in double quotes',
  ValueExpected: 'expected a JSON value',
  ColonExpected: 'expected a colon',
  CommaExpected: 'expected a comma',
  CloseBraceExpected: 'expected a closing brace',
  CloseBracketExpected: 'expected a closing bracket',
  EndOfFileExpected: 'unexpected text after the JSON value',
  InvalidCommentToken: 'comments are not allowed',
  UnexpectedEndOfComment: 'comments are not allowed',
  UnexpectedEndOfString: 'unterminated string',
  UnexpectedEndOfNumber: 'malformed number',
  InvalidUnicode: String.raw`string has a malformed \u escape`,
  InvalidEscapeCharacter: 'string has an unknown escape',
  InvalidCharacter: 'string has an unescaped control character',
};

/** Converts a tree to plain data. An integer that a number cannot hold becomes a string. */
export function toPlain(value: JsonValue): unknown {
  switch (value.type) {
    case 'object':
      return Object.fromEntries(value.members.map((member) => [member.key, toPlain(member.value)]));
    case 'array':
      return value.items.map(toPlain);
    case 'number':
      return Math.abs(Number(value.text)) > Number.MAX_SAFE_INTEGER ? value.text : Number(value.text);
    case 'null':
      return null;
    default:
      return value.value;
  }
}
