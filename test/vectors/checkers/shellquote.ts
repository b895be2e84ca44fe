// Checks shellquote.json: splitting the `helper` setting into words.

import * as z from 'zod';
import { splitWords, WordsError } from '../../../shared/process/shell-words.ts';
import { checker, same } from '../checker.ts';

const shape = z.object({
  input: z.string(),
  words: z.array(z.string()).nullable(),
  error: z.string().nullable().optional(),
});

export const shellquote = checker(
  shape,
  ({ input }) => JSON.stringify(input),
  ({ input, words, error }) => same(words ?? `error: ${error ?? ''}`, read(input, typeof error === 'string')),
);

function read(input: string, messageMatters: boolean): string[] | string {
  try {
    return splitWords(input);
  } catch (error) {
    if (error instanceof WordsError) return `error: ${messageMatters ? error.message : ''}`;
    throw error;
  }
}
