// Parses a YAML configuration file and records the line number of each setting.

import { dirname, resolve } from 'node:path';
import {
  type Document,
  isNode,
  isScalar,
  LineCounter,
  parseDocument,
  type Scalar,
  type SchemaOptions,
  visit,
  type YAMLError,
  YAMLMap,
  YAMLParseError,
} from 'yaml';
import { ConfigError, type Problem } from '../config-error.ts';
import { errorCode, messageOf } from '../errors.ts';
import { processUser } from '../files/process-user.ts';
import { maxFileBytes, readTextFile, TextFileError } from '../files/text-file.ts';
import { isMap } from '../json.ts';
import { quotingHint, resolveAliases, type YamlFinding } from './aliases.ts';
import { describeKind } from './describe.ts';
import { whitespaceWarnings } from './whitespace.ts';

export interface ConfigFile {
  /** The file's path for use in messages, with a note if the file does not exist. */
  readonly source: string;
  /** The base folder for relative paths. */
  readonly folder: string;
  readonly settings: Readonly<Record<string, unknown>>;
  readonly warnings: readonly string[];
  /** Invisible characters that may explain why settings are invalid. */
  readonly whitespaceHints: readonly string[];
  /** Returns the 1-based line number of a setting. */
  lineOf(path: readonly (string | number)[]): number | undefined;
  /** The same for the setting's name, which is above the value of a list or a map. */
  keyLineOf(path: readonly (string | number)[]): number | undefined;
}

/** The file to read and how it was selected. */
export interface FileChoice {
  readonly path: string;
  /** `--config` or `SLIPWAY_CONFIG`. Undefined for the default file, which may be missing. */
  readonly namedBy: string | undefined;
}

/** Reads a configuration file. A missing default file is treated as empty. */
export function readConfigFile({ path, namedBy }: FileChoice): ConfigFile {
  const absolute = resolve(path);
  let text: string;
  try {
    text = readTextFile(absolute, maxFileBytes.configuration);
  } catch (error) {
    if (namedBy === undefined && errorCode(error) === 'ENOENT') return missingFile(absolute);
    const named = namedBy === undefined ? '' : ` (named by ${namedBy})`;
    throw new ConfigError(`${absolute}${named}`, [{ path: '', message: describeReadError(error) }], {
      cause: error,
    });
  }
  return parseConfig(text, absolute);
}

/**
 * Parses a configuration file.
 *
 * @throws ConfigError with the line and column of every syntax error
 */
export function parseConfig(text: string, absolute: string, schema: SchemaOptions = {}): ConfigFile {
  const lines = new LineCounter();
  const options = { lineCounter: lines, prettyErrors: false, stringKeys: true, uniqueKeys: false };
  const document = parseDocument(text, { ...schema, ...options });
  const errors = [...document.errors, ...duplicateKeys(document)].sort((a, b) => a.pos[0] - b.pos[0]);
  const positionOf = (offset: number) => {
    const { line, col } = lines.linePos(offset);
    return `line ${line}, column ${col}`;
  };
  const problems = errors.map(
    (error): Problem => ({
      path: '',
      message: `${positionOf(error.pos[0])}: ${describeYamlError(error, text)}`,
    }),
  );
  const aliases = problems.length === 0 ? resolveAliases(document, text) : { problems: [], warnings: [] };
  const located = ({ offset, message }: YamlFinding) => `${positionOf(offset)}: ${message}`;
  for (const problem of aliases.problems) problems.push({ path: '', message: located(problem) });
  const whitespaceHints = whitespaceWarnings(text);
  if (problems.length > 0) {
    const hints = whitespaceHints.map((message) => ({ path: '', message }));
    throw new ConfigError(absolute, [...hints, ...problems]);
  }
  return {
    source: absolute,
    folder: dirname(absolute),
    settings: readSettings(document, absolute, whitespaceHints),
    whitespaceHints,
    warnings: [
      ...document.warnings.map(
        (warning) => `${positionOf(warning.pos[0])}: ${describeYamlError(warning, text)}`,
      ),
      ...aliases.warnings.map(located),
      ...whitespaceHints,
    ].map((warning) => `${absolute}, ${warning}`),
    lineOf: (path) => lineOf(document, lines, path),
    keyLineOf: (path) => {
      const parent = document.getIn(path.slice(0, -1), true);
      const key = keysOf(parent).find(({ value }) => value === path.at(-1));
      return key?.range ? lines.linePos(key.range[0]).line : lineOf(document, lines, path);
    },
  };
}

function keysOf(node: unknown): Scalar[] {
  return node instanceof YAMLMap ? node.items.map(({ key }) => key).filter(isScalar) : [];
}

/** The parser's own check takes quadratic time, which is seconds for 10,000 keys. */
function duplicateKeys(document: Document): YAMLError[] {
  const errors: YAMLError[] = [];
  visit(document, {
    Map: (_key, map) => {
      const seen = new Set<unknown>();
      for (const { value, range } of keysOf(map)) {
        if (seen.has(value) && range)
          errors.push(new YAMLParseError([range[0], range[1]], 'DUPLICATE_KEY', ''));
        seen.add(value);
      }
    },
  });
  return errors;
}

function missingFile(absolute: string): ConfigFile {
  return {
    source: `${absolute} (which does not exist)`,
    folder: resolve(),
    settings: {},
    warnings: [],
    whitespaceHints: [],
    lineOf: () => undefined,
    keyLineOf: () => undefined,
  };
}

function readSettings(
  document: Document,
  absolute: string,
  notes: readonly string[],
): Record<string, unknown> {
  let settings: unknown;
  try {
    settings = document.toJS() ?? {};
  } catch (error) {
    const message = messageOf(error);
    throw new ConfigError(absolute, [{ path: '', message }], { cause: error });
  }
  if (isMap(settings)) return settings;
  const message = `expected a map of settings (name: value), got ${describeKind(settings)}`;
  throw new ConfigError(absolute, [{ path: '', message }], { notes });
}

function lineOf(document: Document, lines: LineCounter, path: readonly (string | number)[]) {
  const node = document.getIn(path, true);
  const offset = isNode(node) ? node.range?.[0] : undefined;
  return offset === undefined ? undefined : lines.linePos(offset).line;
}

/** Matches an unquoted address such as [::1]:7410, which YAML parses as a list. */
const bareIpv6 = /\[[0-9a-f:.]*:[0-9a-f:.]*\]$/i;

/** Replaces the library messages that would quote the file, because the file may contain secrets. */
function describeYamlError(error: YAMLError, text: string): string {
  switch (error.code) {
    case 'DUPLICATE_KEY':
      return 'duplicate key';
    case 'NON_STRING_KEY':
      return 'invalid YAML: a key must be a string; quote a value that starts with {{';
    case 'TAB_AS_INDENT':
      return 'tabs cannot indent YAML; use spaces';
    case 'MULTIPLE_DOCS':
      return 'another document begins here, but only one is allowed';
    case 'UNEXPECTED_TOKEN':
      if (bareIpv6.test(text.slice(0, error.pos[0]))) return 'put an IPv6 address in quotes: "[::1]:7410"';
      return `invalid YAML: unexpected token; ${quotingHint}`;
    case 'TAG_RESOLVE_FAILED':
    case 'BAD_COLLECTION_TYPE':
      return `unknown YAML tag (a value that starts with !); ${quotingHint}`;
    case 'BAD_ALIAS':
      return `invalid YAML alias (a value that starts with * or &); ${quotingHint}`;
    case 'BAD_DIRECTIVE':
      return 'unknown YAML directive (a line that starts with %)';
    case 'BAD_DQ_ESCAPE':
      return String.raw`invalid YAML: unknown \ escape in a double-quoted string; use single quotes`;
    default:
      return `invalid YAML: ${error.message}`;
  }
}

function describeReadError(error: unknown): string {
  if (error instanceof TextFileError) return `the configuration file ${error.message}`;
  if (errorCode(error) === 'ENOENT') return 'the configuration file does not exist';
  if (errorCode(error) === 'EACCES')
    return `the configuration file is not readable by ${processUser()}; run as its owner, or give that user read access`;
  if (errorCode(error) === 'EISDIR') return 'this is a directory, not a configuration file';
  return `the configuration file cannot be read: ${messageOf(error)}`;
}
