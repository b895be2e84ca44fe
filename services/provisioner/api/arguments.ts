// Validates requests against a schema and reports every invalid field.

import { status } from '@grpc/grpc-js';
import { z } from 'zod';
import { type FieldViolation, RpcError } from '../../../shared/grpc/errors.js';

/**
 * Validates and parses a request.
 *
 * @throws RpcError INVALID_ARGUMENT, listing each invalid field by its proto name
 */
export function parseRequest<T>(schema: z.ZodType<T>, request: unknown): T {
  const parsed = schema.safeParse(request);
  if (parsed.success) return parsed.data;
  const violations = parsed.error.issues.map(({ path, message }) => ({
    field: path.map((part) => protoName(String(part))).join('.'),
    description: message,
  }));
  throw invalid(violations);
}

/** Maximum number of entries in a filter list. */
const maxChoices = 100;

/**
 * Returns the schema of a filter list. The length is checked before the entries, because a message can hold
 * millions of them and validating each would block other requests.
 */
export function choices<T extends z.ZodType>(item: T, max = maxChoices) {
  const isShort = (list: unknown) => Array.isArray(list) && list.length <= max;
  return z
    .custom<readonly z.input<T>[]>(isShort, { error: `expected at most ${max} entries` })
    .pipe(z.array(item));
}

/** Builds the INVALID_ARGUMENT error for a list of field violations. */
export function invalid(violations: readonly FieldViolation[]): RpcError {
  const message = violations.map(({ field, description }) => `${field}: ${description}`).join('; ');
  return new RpcError(status.INVALID_ARGUMENT, message, { reason: 'ARGUMENT_INVALID', violations });
}

function protoName(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
