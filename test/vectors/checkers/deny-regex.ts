// Checks deny-regex.json: names against deny list patterns.

import * as z from 'zod';
import { DenyListError, parseDenyList } from '../../../services/provisioner/content/csr/deny-list.ts';
import { checker, same } from '../checker.ts';

const shape = z.object({
  name: z.string(),
  patterns: z.array(z.string()),
  denied: z.boolean(),
  /** True if a pattern does not compile. `denied` is then the result in Choria, which skips such patterns. */
  invalid: z.boolean().optional(),
});

export const denyRegex = checker(
  shape,
  ({ name, patterns }) => `${JSON.stringify(name)} under ${JSON.stringify(patterns)}`,
  ({ name, patterns, denied, invalid }) =>
    same(invalid ? 'refused' : denied ? 'denied' : 'allowed', evaluate(name, patterns)),
);

function evaluate(name: string, patterns: readonly string[]): string {
  try {
    return parseDenyList(patterns).match(name) === undefined ? 'allowed' : 'denied';
  } catch (error) {
    if (error instanceof DenyListError) return 'refused';
    throw error;
  }
}
