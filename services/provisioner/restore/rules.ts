// Defines the ways in which a restore can treat the entries of a space.

import type * as z from 'zod';
import { tryParseJson } from '../../../shared/json.ts';
import type { SiteKey } from '../state/store/keyed-store.ts';

/** A change to a name's binding. */
export interface NameChange {
  /** Unix milliseconds. */
  readonly at: number;
  /** True if it began or ended a retirement. */
  readonly concernsRetirement: boolean;
}

/** The restore for which a value is reset. */
export interface Restore {
  readonly id: string;
  /** Unix milliseconds. */
  readonly at: number;
  /** Returns the backup's values for a key that is reset. */
  valuesOf(key: SiteKey): unknown[];
}

/** The functions take stored values as JSON text, and validate them with the schema. */
export type SpaceRule = { readonly schema: z.ZodType } & (
  | { readonly kind: 'FROM_BACKUP' }
  | { readonly kind: 'FOLLOWS_NAME'; changeOf(json: string): NameChange | undefined }
  | { readonly kind: 'MERGED'; merge(backup: string | undefined, replaced: string): unknown }
  | { readonly kind: 'RESET'; valueFor(restore: Restore): unknown }
);

/** Takes the backup's entries, and drops those of the replaced store. */
export function fromBackup(schema: z.ZodType): SpaceRule {
  return { kind: 'FROM_BACKUP', schema };
}

/**
 * For a space whose keys are node names. A name's entries and its record come from the replaced store if a retirement
 * began or ended there after the backup's last change to the name, and otherwise from the backup.
 *
 * @param changeOf returns the change that a value records
 */
export function followsName<T>(schema: z.ZodType<T>, changeOf?: (value: T) => NameChange): SpaceRule {
  return {
    kind: 'FOLLOWS_NAME',
    schema,
    changeOf: (json) => {
      if (changeOf === undefined) return undefined;
      const value = decode(schema, json);
      return value === undefined ? undefined : changeOf(value);
    },
  };
}

/** Takes the entries of both stores, and combines two values of one key. An invalid value counts as absent. */
export function merged<T>(schema: z.ZodType<T>, combine: (backup: T, replaced: T) => T): SpaceRule {
  return {
    kind: 'MERGED',
    schema,
    merge: (backupJson, replacedJson) => {
      const backup = decode(schema, backupJson);
      const replaced = decode(schema, replacedJson);
      if (backup === undefined || replaced === undefined) return backup ?? replaced;
      return combine(backup, replaced);
    },
  };
}

/** For an entry of the space `site` that every restore writes. */
export function reset<T>(schema: z.ZodType<T>, valueFor: (restore: Restore) => T): SpaceRule {
  return { kind: 'RESET', schema, valueFor };
}

function decode<T>(schema: z.ZodType<T>, json: string | undefined): T | undefined {
  return json === undefined ? undefined : schema.safeParse(tryParseJson(json)).data;
}
