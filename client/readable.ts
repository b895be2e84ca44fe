// Converts between the wire types and the types in shared/gen/readable. Those have enum names instead of numbers,
// numbers instead of bigints, durations in milliseconds, and the cases of a oneof as plain fields.

import type { DescField, DescMessage } from '@bufbuild/protobuf';
import { suggestion } from '../shared/config/nearest.ts';
import type { Duration } from '../shared/gen/google/protobuf/duration.ts';
import { descriptors } from '../shared/grpc/descriptors.ts';
import { SlipwayError } from './slipway-error.ts';

type Fields = Record<string, unknown>;

/** @param name a message in the package slipway.provisioner.v1 */
export function readableMessage<T>(name: string, message: object): T {
  return convert(descriptors().getMessage(`slipway.provisioner.v1.${name}`), message) as T;
}

/** @param path the method's path, `/SERVICE/METHOD` */
export function readableResponse<T>(path: string, response: object): T {
  const [, service = '', method] = path.split('/');
  const methods = descriptors().getService(service)?.methods;
  return convert(methods?.find(({ name }) => name === method)?.output, response) as T;
}

function convert(type: DescMessage | undefined, message: object): unknown {
  if (type === undefined) throw new Error('the descriptors are out of date; run "npm run generate"');
  if (message instanceof Date) return message;
  if (type.typeName === 'google.protobuf.Duration') {
    const { seconds, nanos } = message as Duration;
    return Number(seconds) * 1000 + nanos / 1e6;
  }
  const readable: Fields = {};
  for (const field of type.fields) {
    const value = fieldValue(field, message as Fields);
    if (value === undefined) continue;
    const one = (item: unknown) => convertValue(field, item);
    if (field.fieldKind === 'list') readable[field.jsonName] = (value as unknown[]).map(one);
    else if (field.fieldKind !== 'map') readable[field.jsonName] = one(value);
    else
      readable[field.jsonName] = Object.fromEntries(
        Object.entries(value as Fields).map(([key, item]) => [key, one(item)]),
      );
  }
  return readable;
}

function fieldValue({ oneof, jsonName }: DescField, message: Fields): unknown {
  if (oneof === undefined) return message[jsonName];
  const chosen = message[oneof.localName] as { $case: string; value: unknown } | undefined;
  return chosen?.$case === jsonName ? chosen.value : undefined;
}

function convertValue(field: DescField, value: unknown): unknown {
  if (field.message !== undefined) return convert(field.message, value as object);
  if (field.enum !== undefined) return field.enum.value[value as number]?.localName ?? 'UNRECOGNIZED';
  return typeof value === 'bigint' ? Number(value) : value;
}

/**
 * Converts a filter to its wire type. A misspelled field or name is an error, because ignoring it would select
 * more than the caller meant.
 *
 * @param empty the wire message with default values
 * @param enums the enum of each field that lists names
 * @throws SlipwayError with the code INVALID_ARGUMENT
 */
export function wireFilter<T extends object>(
  filter: object,
  empty: T,
  enums: Readonly<Record<string, Readonly<Record<string, number>>>>,
): T {
  const wire = { ...empty } as Fields;
  for (const [key, value] of Object.entries(filter)) {
    if (!Object.hasOwn(empty, key))
      throw invalid(`unknown field ${key}${suggestion(key, Object.keys(empty))}`);
    if (value === undefined) continue;
    // Only a timestamp has no default value.
    const expected = wire[key] === undefined ? 'Date' : kindOf(wire[key]);
    if (kindOf(value) !== expected) throw invalid(`${key} must be of type ${expected}`);
    const values = enums[key];
    wire[key] =
      values === undefined ? value : value.map((name: unknown) => enumValue(key, String(name), values));
  }
  return wire as T;
}

function kindOf(value: unknown): string {
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? 'invalid Date' : 'Date';
  return Array.isArray(value) ? 'array' : value === null ? 'null' : typeof value;
}

function enumValue(key: string, name: string, values: Readonly<Record<string, number>>): number {
  const known = new Map(Object.entries(values).filter(([, value]) => value > 0));
  const value = known.get(name);
  if (value !== undefined) return value;
  throw invalid(`${key} has the unknown value ${name}${suggestion(name, known.keys())}`);
}

function invalid(problem: string): SlipwayError {
  return new SlipwayError('INVALID_ARGUMENT', `invalid filter: ${problem}`);
}
