// Validates requests against a schema and reports every invalid field. Defines the arguments that RPCs share.

import * as z from 'zod';
import { invalidRequest } from '../../../shared/grpc/errors.ts';
import { decodePageToken, pageSizeOf, pageSizeProblem } from '../../../shared/grpc/pages.ts';
import { type Identity, parseIdentity } from '../../../shared/model/identity.ts';
import { snakeCase } from '../../../shared/text.ts';
import { parseFingerprint } from '../model/fingerprint.ts';

/**
 * Validates and parses a request.
 *
 * @throws RpcError INVALID_ARGUMENT, listing each invalid field by its proto name
 */
export function parseRequest<T>(schema: z.ZodType<T>, request: unknown): T {
  const parsed = schema.safeParse(request);
  if (parsed.success) return parsed.data;
  const violations = parsed.error.issues.map(({ path, message }) => ({
    field: path.map((part) => snakeCase(String(part))).join('.'),
    description: message,
  }));
  throw invalidRequest(violations);
}

/**
 * The entries in each list of a filter, such as its states, reasons, profiles, findings, healths or exclusions.
 * @limit runs `INVALID_ARGUMENT`.
 */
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

/** The characters of an identity, or of a pattern for identities, in a request. @limit runs `INVALID_ARGUMENT`. */
const maxIdentityLength = 253;

export const invalidIdentityMessage = `is not a valid identity: expected 1 to ${maxIdentityLength} characters from a-z, 0-9, dot, hyphen and underscore`;

/** A required identity. The error message describes the valid format. */
export const identityArgument = z.string().transform((text, context): Identity => {
  const identity = parseIdentity(text);
  if (identity !== undefined) return identity;
  const message = text === '' ? 'is missing' : invalidIdentityMessage;
  context.addIssue({ code: 'custom', message });
  return z.NEVER;
});

/** An identity prefix. Its length is limited because a watch keeps it in memory until the watch ends. */
export const identityPrefixArgument = z
  .string()
  .max(maxIdentityLength, `is too long: an identity has at most ${maxIdentityLength} characters`)
  .transform((prefix) => prefix.toLowerCase());

/** The page token of an RPC that lists by identity. It yields the identity after which the page starts. */
export function identityPageToken(rpc: string) {
  return z.string().transform((token, context) => {
    const after = decodePageToken(token);
    if (after === '' || (after !== undefined && parseIdentity(after) === after)) return after;
    context.addIssue({ code: 'custom', message: `is not a token returned by ${rpc}` });
    return z.NEVER;
  });
}

/** An unset page size becomes the default, and one above the maximum is clamped. */
export const pageSizeArgument = z.number().transform((requested, context): number => {
  const size = pageSizeOf(requested);
  if (size !== undefined) return size;
  context.addIssue({ code: 'custom', message: pageSizeProblem });
  return z.NEVER;
});

/** A NodePlan's fingerprint, or empty text. */
export const fingerprintArgument: z.ZodType<string, string> = z
  .string()
  .refine((text) => text === '' || parseFingerprint(text) !== undefined, 'is not a fingerprint from a plan');
