// Defines the schemas of a node's name and labels, for the settings of both agents.

import * as z from 'zod';
import { expectedButGot } from '../config/describe.ts';
import { text } from '../config/fields.ts';
import { parseIdentity } from '../model/identity.ts';

/** The labels of an agent, a mock node or `demo --profiles`. @limit agent A configuration error, or exit code 2. */
const maxLabels = 16;

export const identityField = text('a name').transform((name, context) => {
  const parsed = parseIdentity(name);
  if (parsed !== undefined) return parsed;
  const expected =
    '1 to 253 letters, digits, ".", "_" or "-", starting with a letter or digit and not ending in "."';
  context.addIssue({ code: 'custom', message: expectedButGot(expected, name) });
  return z.NEVER;
});

// YAML reads 1.10 and 007 as numbers and drops digits, so only text is accepted.
const labelValue = text(
  'text of at most 255 characters on one line (put numbers in quotes)',
  /^\P{Cc}{0,255}$/u,
);

export const labelsField = z
  .record(z.string(), labelValue, {
    error: ({ input }) => expectedButGot('a map of labels (in the environment: rack=a1,role=web)', input),
  })
  .refine((map) => Object.keys(map).length <= maxLabels, `expected at most ${maxLabels} labels`)
  .refine(
    (map) => Object.keys(map).every((name) => /^\P{Cc}{1,63}$/u.test(name)),
    'expected label names of 1 to 63 characters on one line',
  );
