// Describes Liquid's errors. The library's messages quote the template and its values, either of which may be secret.

import { LiquidError, TypeGuards, UndefinedVariableError } from 'liquidjs';
import { suggestion } from '../../../../../shared/config/nearest.ts';
import { messageOf } from '../../../../../shared/errors.ts';
import { liquid } from './engine.ts';
import { TemplateError } from './values.ts';

/** A problem in a template. */
export interface Finding {
  /** Starts at 1. */
  readonly row: number;
  readonly message: string;
  /** The same with the unknown name or the tag, for a user who can read the file. */
  readonly detail?: string | undefined;
}

export const notLiquidHint = '; if the text is not Liquid, use source or {% raw %}';

/** The library's messages that quote nothing. */
const constant =
  /^(?:expected "[|:=]"[a-z ]*|expected (?:filter|variable) name|invalid (?:range syntax|capture name|base64 provided to base64_decode)|unexpected elsif after else|duplicated else|\[ not closed|(?:ap|pre)pend expect 2 arguments|URI malformed)$/;

const translations: readonly (readonly [RegExp, (name: string) => string])[] = [
  [/^(output|tag|raw) ".*" not closed$/s, (kind) => `the ${kind} that starts here is not closed`],
  [/^tag (?:\{%-?)?\s*(\w+).* not closed$/s, (tag) => `the ${tag} that starts here has no end${tag}`],
  [
    /^tag "(.*)" not found$/s,
    (tag) => `unknown or misplaced tag${suggestion(tag, Object.keys(liquid.tags))}`,
  ],
  [/^undefined filter: (.*)$/s, (name) => `undefined filter${suggestion(name, Object.keys(liquid.filters))}`],
  [/^unexpected "/, () => 'unexpected text in the tag; check that it ends with %}'],
  [
    /^memory alloc limit exceeded|^Invalid (?:string|array) length/,
    () => 'the template builds too much text, or too long a list',
  ],
  [/^Maximum call stack/, () => 'the tags or the values are nested too deeply'],
];

/** @param text the template */
export function describeError(error: unknown, text: string, phase: 'PARSE' | 'RENDER'): Finding {
  const { token, originalError = error } = error instanceof LiquidError ? error : {};
  // A filter such as `where` parses its argument separately, and that argument can be a value.
  const offset = token?.input === text ? token.begin : text.indexOf(token?.input ?? '');
  const row = text.slice(0, Math.max(offset, 0)).split('\n').length;
  const raw = messageOf(error).replace(/, line:\d+, col:\d+$/, '');
  if (originalError instanceof TemplateError || constant.test(raw)) return { row, message: raw };
  if (error instanceof UndefinedVariableError) {
    const isLiteral = offset !== -1 && TypeGuards.isPropertyAccessToken(token) && token.literalPath;
    return { row, message: isLiteral ? raw : 'undefined variable: a computed key does not exist' };
  }
  const isName = /^(?:undefined filter: [\w-]+|tag "[\w-]+" not found|tag \{%[^\n}"']*%\} not closed)$/.test(
    raw,
  );
  for (const [pattern, describe] of translations) {
    const found = pattern.exec(raw);
    if (found) return { row, message: describe(found[1] ?? ''), detail: isName ? raw : undefined };
  }
  return {
    row,
    message:
      phase === 'PARSE' ? `invalid Liquid syntax${notLiquidHint}` : 'a filter or a tag cannot use its value',
  };
}
