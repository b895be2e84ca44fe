// Lists the settings in a zod schema. Environment variables, suggestions and path resolution are derived from
// this list.

import * as z from 'zod';

/** A leaf setting, as opposed to a map of settings. */
export interface Setting {
  /** Dotted: `tls.mode`. */
  readonly path: string;
  /** The field as it is declared, with its default and its description. */
  readonly field: z.core.$ZodType;
  /** The setting's input type, without defaults and transforms. */
  readonly schema: z.core.$ZodType;
  readonly hasDefault: boolean;
}

/** Returns all leaf settings in schema order. */
export function settingsOf(schema: z.ZodObject, prefix = ''): Setting[] {
  return Object.entries(schema.shape).flatMap(([key, field]) => {
    const core = coreOf(field);
    const path = prefix + key;
    const hasDefault = field instanceof z.ZodDefault || field instanceof z.ZodPrefault;
    return core instanceof z.ZodObject
      ? settingsOf(core, `${path}.`)
      : [{ path, field, schema: core, hasDefault }];
  });
}

/** Returns the schema of a map's entry, or undefined if `map` allows no such key. */
export function fieldOf(map: z.core.$ZodType, key: string): z.core.$ZodType | undefined {
  if (map instanceof z.ZodRecord) return map.valueType;
  return map instanceof z.ZodObject && Object.hasOwn(map.shape, key) ? map.shape[key] : undefined;
}

/** Returns the input schema, without wrappers such as optional, default and transform. */
export function coreOf(schema: z.core.$ZodType): z.core.$ZodType {
  if (
    schema instanceof z.ZodOptional ||
    schema instanceof z.ZodNullable ||
    schema instanceof z.ZodDefault ||
    schema instanceof z.ZodPrefault ||
    schema instanceof z.ZodNonOptional ||
    schema instanceof z.ZodReadonly ||
    schema instanceof z.ZodCatch
  ) {
    return coreOf(schema.unwrap());
  }
  if (schema instanceof z.ZodPipe) {
    return coreOf(schema.in instanceof z.ZodTransform ? schema.out : schema.in);
  }
  return schema;
}
