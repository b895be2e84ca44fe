// A JSON object whose last property, `crc32`, is the checksum of the others.

import { crc32 } from 'node:zlib';
import type * as z from 'zod';
import { tryParseJson } from '../../../../../shared/json.ts';

export function toCheckedJson(value: object): string {
  return JSON.stringify({ ...value, crc32: crc32(JSON.stringify(value)) });
}

/** Returns undefined if the text is damaged. The files of 0.7.0 and earlier have no checksum. */
export function parseCheckedJson<T>(text: string, schema: z.ZodType<T>): T | undefined {
  const { crc32: checksum, ...value } = Object(tryParseJson(text)) as Record<string, unknown>;
  if (checksum !== undefined && checksum !== crc32(JSON.stringify(value))) return undefined;
  return schema.safeParse(value).data;
}
