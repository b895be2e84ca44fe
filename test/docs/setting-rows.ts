// Describes each setting of a zod schema as a table row. A field's `.describe()` gives its meaning. If the default is
// computed, the field states it with `.meta({ description, defaultText })`.

import { stringify } from 'yaml';
import * as z from 'zod';
import { coreOf, type Setting, settingsOf } from '../../shared/config/schema.ts';

/** The cells are Markdown, except for the path. */
export interface SettingRow {
  /** Such as `tls.mode`, `webhooks[].url` or `services.NAME.paths`. */
  readonly path: string;
  readonly defaultValue: string;
  readonly meaning: string;
}

/**
 * Returns the rows in schema order. The keys of a list's or a map's entries follow that setting.
 *
 * @throws Error if a setting has no description
 */
export function settingRows(schema: z.ZodObject, prefix = ''): SettingRow[] {
  return settingsOf(schema, prefix).flatMap((setting) => [rowOf(setting), ...entryRows(setting)]);
}

function entryRows({ path, schema }: Setting): SettingRow[] {
  const rowsOf = (entry: z.core.$ZodType, prefix: string) =>
    entry instanceof z.ZodObject ? settingRows(entry, prefix) : [];
  // A map's entry is not unwrapped, because a preprocessed one, such as a header, has keys that users do not write.
  if (schema instanceof z.ZodRecord) return rowsOf(schema.valueType, `${path}.NAME.`);
  if (schema instanceof z.ZodArray) return rowsOf(coreOf(schema.element), `${path}[].`);
  return [];
}

function rowOf({ path, field, schema }: Setting): SettingRow {
  const { description, defaultText } = z.globalRegistry.get(field) ?? {};
  if (!description) throw new Error(`the setting ${path} has no description; end its field with .describe()`);
  return {
    path,
    defaultValue: typeof defaultText === 'string' ? defaultText : defaultOf(field),
    meaning: `${description} ${allowedValues(schema)}`.trim(),
  };
}

function defaultOf(field: z.core.$ZodType): string {
  if (field instanceof z.ZodDefault || field instanceof z.ZodPrefault) {
    const yaml = stringify(field.def.defaultValue, { collectionStyle: 'flow', flowCollectionPadding: false });
    return `\`${yaml.trim()}\``;
  }
  return field instanceof z.ZodOptional ? 'none' : 'required';
}

function allowedValues(schema: z.core.$ZodType): string {
  if (schema instanceof z.ZodEnum) return `One of \`${schema.options.join('`, `')}\`.`;
  if (schema instanceof z.ZodNumber)
    return integerRange(schema.minValue ?? 0, schema.maxValue ?? Number.MAX_SAFE_INTEGER);
  const { format, min, max } = z.globalRegistry.get(schema) ?? {};
  if (format !== 'duration') return '';
  if (min === undefined) return max === undefined ? '' : `At most \`${max}\`.`;
  return max === undefined ? `At least \`${min}\`.` : `From \`${min}\` to \`${max}\`.`;
}

/** The page states once that an integer is positive, unless its description gives a meaning for 0. */
function integerRange(min: number, max: number): string {
  if (max < Number.MAX_SAFE_INTEGER)
    return `From ${min.toLocaleString('en')} to ${max.toLocaleString('en')}.`;
  return min > 1 ? `At least ${min.toLocaleString('en')}.` : '';
}
