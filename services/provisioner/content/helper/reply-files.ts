// Parses and validates the `files` and `directories` lists of a helper's reply. Error messages never contain file content.

import { suggestion } from '../../../../shared/config/nearest.ts';
import { checkNodeFiles, type NodeDirectory, type NodeFile } from '../../../../shared/model/node-files.ts';
import { type Field, FieldError, fixedKeys, mismatch, stringField } from './fields.ts';

const directoryKeys = ['path', 'mode', 'owner', 'group'];
const fileKeys = ['path', 'content', 'encoding', 'mode', 'owner', 'group'];

/** 2³² − 1 is reserved: chown(2) takes it as "do not change". */
const maxAccountId = 2 ** 32 - 2;

/**
 * Returns the files and directories in the helper's order. An absent key gives an empty list.
 *
 * @param reply the fields of the reply
 * @throws FieldError for the first invalid field
 */
export function readFiles(reply: ReadonlyMap<string, Field>): {
  files: NodeFile[];
  directories: NodeDirectory[];
} {
  const entries = (key: string): Field[] => {
    const field = reply.get(key);
    if (field === undefined) return [];
    if (field.value.type !== 'array') throw mismatch(field, 'an array of objects');
    return field.value.items.map((value, index) => ({ path: `${key}[${index}]`, value }));
  };
  const files = entries('files').map(readFile);
  const directories = entries('directories').map((entry) =>
    readAttributes(entry, fieldsOf(entry, directoryKeys, 'an object with path')),
  );
  const [violation] = checkNodeFiles(files, directories);
  if (violation !== undefined) throw new FieldError(`${violation.field}: ${violation.description}`);
  return { files, directories };
}

function readFile(entry: Field): NodeFile {
  const fields = fieldsOf(entry, fileKeys, 'an object with path and content');
  const attributes = readAttributes(entry, fields);
  const decode = readEncoding(fields.get('encoding')) === 'base64' ? decodeBase64 : encodeText;
  return { ...attributes, content: decode(required(entry, fields, 'content'), `${entry.path}.content`) };
}

/** Reads an object that may have only these keys. @throws FieldError */
export function fieldsOf(entry: Field, keys: readonly string[], expected: string): Map<string, Field> {
  if (entry.value.type !== 'object') throw mismatch(entry, expected);
  const fields = fixedKeys(entry.path, entry.value.members);
  // Ignoring a misspelled "mode" would install a secret as world-readable.
  for (const [key, { path }] of fields) {
    if (keys.includes(key)) continue;
    const hint = suggestion(key, keys) || `; expected one of ${keys.join(', ')}`;
    throw new FieldError(`${path}: unknown key${hint}`);
  }
  return fields;
}

function required(entry: Field, fields: ReadonlyMap<string, Field>, key: string): string {
  const value = stringField(fields.get(key));
  if (value === undefined) throw new FieldError(`${entry.path}.${key}: is required`);
  return value;
}

function readAttributes(entry: Field, fields: ReadonlyMap<string, Field>): NodeDirectory {
  const path = required(entry, fields, 'path');
  if (hasReplacedCharacter(path)) throw new FieldError(`${entry.path}.path: ${invalidText}`);
  return {
    path,
    mode: readMode(fields.get('mode')),
    owner: readAccount(fields.get('owner')),
    group: readAccount(fields.get('group')),
  };
}

function readEncoding(field: Field | undefined): 'text' | 'base64' {
  if (field === undefined) return 'text';
  const { value } = field;
  if (value.type === 'string' && (value.value === 'text' || value.value === 'base64')) return value.value;
  throw mismatch(field, '"text" or "base64"', 'quote');
}

const invalidText = 'contains invalid UTF-8, a lone surrogate or U+FFFD';

/** Invalid UTF-8 and lone surrogates have both been replaced with U+FFFD by the time a reply is parsed. */
function hasReplacedCharacter(text: string): boolean {
  return text.includes('\ufffd');
}

function encodeText(text: string, fieldPath: string): Buffer {
  if (hasReplacedCharacter(text)) {
    throw new FieldError(`${fieldPath}: ${invalidText}; send this file with "encoding": "base64"`);
  }
  return Buffer.from(text);
}

function decodeBase64(text: string, fieldPath: string): Buffer {
  const compact = text.replaceAll(/[ \t\r\n]+/g, '');
  const content = Buffer.from(compact, 'base64');
  // Buffer.from skips invalid characters, so only a round trip shows that the input was valid.
  if (content.toString('base64') !== compact) {
    throw new FieldError(`${fieldPath}: is not valid base64 (standard alphabet, with "=" padding)`);
  }
  return content;
}

/** Numbers are rejected because 644 could be octal digits or a decimal value. */
function readMode(field: Field | undefined): number | undefined {
  if (field === undefined) return undefined;
  const { value } = field;
  if (value.type === 'string' && /^0?[0-7]{3,4}$/.test(value.value)) return Number.parseInt(value.value, 8);
  throw mismatch(field, 'an octal string such as "0644"', 'quote');
}

/** Reads an owner or group; empty if absent. @throws FieldError */
export function readAccount(field: Field | undefined): string {
  if (field === undefined) return '';
  const { value } = field;
  if (value.type === 'string') return value.value;
  if (value.type === 'number' && /^\d+$/.test(value.text) && Number(value.text) <= maxAccountId) {
    return value.text;
  }
  throw mismatch(field, `a name, or an ID from 0 to ${maxAccountId}`);
}
