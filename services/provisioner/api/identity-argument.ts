// Schemas for identity and identity prefix arguments. Both convert to lower case.

import { z } from 'zod';
import { type Identity, parseIdentity } from '../../../shared/model/identity.js';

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
