// Checks version-compare.json: the ordering of release versions.

import * as z from 'zod';
import { compareReleases } from '../../../services/provisioner/model/release-version.ts';
import { checker, same } from '../checker.ts';

/** `expected` is -1 if a is older than b, 0 if they are equal, and 1 if a is newer. */
const shape = z.object({ a: z.string(), b: z.string(), expected: z.literal([-1, 0, 1]) });

export const versionCompare = checker(
  shape,
  ({ a, b }) => `${JSON.stringify(a)} and ${JSON.stringify(b)}`,
  ({ a, b, expected }) => same(expected, compareReleases(a, b)),
);
