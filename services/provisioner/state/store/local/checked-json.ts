// A JSON object whose last property, `crc32`, is the checksum of the others.

import { crc32 } from 'node:zlib';
import { tryParseJson } from '../../../../../shared/json.ts';

export function toCheckedJson(value: object): string {
  return JSON.stringify({ ...value, crc32: crc32(JSON.stringify(value)) });
}

/** Returns undefined if the checksum differs, and no properties for other text. Releases up to 0.7.0 wrote no checksum. */
export function parseCheckedJson(text: string): object | undefined {
  const { crc32: checksum, ...value } = Object(tryParseJson(text)) as Record<string, unknown>;
  return checksum === undefined || checksum === crc32(JSON.stringify(value)) ? value : undefined;
}
