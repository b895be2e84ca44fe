// Schema for the filter of ListNodeRecords and GetFleetTotals.

import { z } from 'zod';
import { NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.js';
import { type NodeFilter, nodeStates } from '../model/node-record.js';
import { choices, identityArgument, identityPrefixArgument } from './arguments.js';

const maxLabels = 16;
const maxIdentities = 1_000;

const state = z.number().transform((number, context) => {
  const found = nodeStates.find((name) => NodeState[name] === number);
  if (found !== undefined) return found;
  context.addIssue({ code: 'custom', message: `${number} is not a valid state` });
  return z.NEVER;
});

const reason = z
  .string()
  .regex(
    /^\w{1,64}$/,
    'is not a reason: expected up to 64 letters, digits and underscores, such as HELPER_EXIT',
  )
  .transform((text) => text.toUpperCase());

const glob = identityPrefixArgument.refine(
  (text) => /^[a-z0-9._*?-]*$/.test(text),
  'is not a valid pattern: expected a-z, 0-9, dot, hyphen and underscore, with * for any text and ? for one character',
);

const labels = z
  .custom<Readonly<Record<string, string>>>((map) => Object.keys(map as object).length <= maxLabels, {
    error: `expected at most ${maxLabels} labels`,
  })
  .refine(
    (map) =>
      Object.entries(map).every(([name, value]) => isLabelText(name, 1, 63) && isLabelText(value, 0, 255)),
    'a name has 1 to 63 characters and a value at most 255, without control characters',
  );

/** An unset filter, and each empty field, matches all records. */
export const nodeFilterArgument = z
  .object({
    states: choices(state),
    reasons: choices(reason),
    match: glob,
    labels,
    identities: choices(identityArgument, maxIdentities),
    expiresBy: z.date('is not a valid time').optional(),
  })
  .optional()
  .transform(
    (filter): NodeFilter =>
      filter === undefined
        ? {}
        : {
            states: unlessEmpty(filter.states),
            reasons: unlessEmpty(filter.reasons),
            match: unlessEmpty(filter.match),
            labels: filter.labels,
            identities: unlessEmpty(filter.identities),
            expiresBy: filter.expiresBy?.getTime(),
          },
  );

function isLabelText(text: string, min: number, max: number): boolean {
  return text.length >= min && text.length <= max && !/\p{Cc}/u.test(text);
}

function unlessEmpty<T extends { readonly length: number }>(value: T): T | undefined {
  return value.length === 0 ? undefined : value;
}
