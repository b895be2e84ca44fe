// Schema for the page_size argument of all list RPCs.

import { z } from 'zod';
import { pageSizeOf, pageSizeProblem } from '../../../shared/grpc/pages.js';

/** An unset page size becomes the default, and one above the maximum is clamped. */
export const pageSizeArgument = z.number().transform((requested, context): number => {
  const size = pageSizeOf(requested);
  if (size !== undefined) return size;
  context.addIssue({ code: 'custom', message: pageSizeProblem });
  return z.NEVER;
});
