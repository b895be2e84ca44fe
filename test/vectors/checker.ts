// Builds checkers, which validate the cases in a vector file against a schema and run each one.

import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';

export type Verdict =
  /** `note` names a part of the case that was not checked. Cases with identical notes are counted together. */
  | { readonly kind: 'PASSED'; readonly note?: string }
  | { readonly kind: 'FAILED'; readonly message: string }
  | { readonly kind: 'SKIPPED'; readonly why: string };

export interface CaseResult {
  readonly name: string;
  readonly verdict: Verdict;
}

/** Checks every case in a parsed vector file. Rejects with MalformedFileError. */
export type Checker = (content: unknown) => Promise<CaseResult[]>;

/** The file does not match the schema for its name. */
export class MalformedFileError extends Error {
  override readonly name = 'MalformedFileError';
}

const anyFile = z.object({});

/**
 * Creates a checker for a list of cases with one schema. Unknown keys are ignored. A case that does not match the
 * schema fails, and the other cases are still checked.
 *
 * @param check receives the case and the file's other fields
 * @param file the key of the case list, and the schema of the file's other fields
 */
export function checker<S extends z.ZodType, F extends z.ZodType = typeof anyFile>(
  shape: S,
  nameOf: (vector: z.output<S>) => string,
  check: (vector: z.output<S>, file: z.output<F>) => Verdict | Promise<Verdict>,
  file: { readonly cases?: string; readonly shape?: F } = {},
): Checker {
  const { cases = 'vectors' } = file;
  const fileShape = z.object({ [cases]: z.array(z.unknown()) });
  return async (content) => {
    const list = parseFile(fileShape, content)[cases] ?? [];
    const fileFields = parseFile<z.ZodType>(file.shape ?? anyFile, content) as z.output<F>;
    const results: CaseResult[] = [];
    for (const [index, vector] of list.entries()) {
      const parsed = shape.safeParse(vector);
      if (parsed.success) {
        const verdict = await guarded(() => check(parsed.data, fileFields));
        results.push({ name: nameOf(parsed.data), verdict });
      } else {
        results.push({
          name: `${cases}[${index}]`,
          verdict: { kind: 'FAILED', message: formatIssues(parsed.error) },
        });
      }
    }
    return results;
  };
}

/** Combines checkers, for a file with several case lists. */
export function together(...checkers: readonly Checker[]): Checker {
  return async (content) => {
    const results: CaseResult[] = [];
    for (const check of checkers) results.push(...(await check(content)));
    return results;
  };
}

/** Transforms the content before checking it, for cases that are nested or not in a list. */
export function within<S extends z.ZodType>(
  shape: S,
  select: (content: z.output<S>) => unknown,
  check: Checker,
): Checker {
  return async (content) => check(select(parseFile(shape, content)));
}

function parseFile<S extends z.ZodType>(shape: S, content: unknown): z.output<S> {
  const parsed = shape.safeParse(content);
  if (!parsed.success) throw new MalformedFileError(formatIssues(parsed.error));
  return parsed.data;
}

function formatIssues(error: z.ZodError): string {
  return error.issues
    .map(({ path, message }) => `${path.length === 0 ? '' : `${path.join('.')}: `}${message}`)
    .join('; ');
}

/** Passes if the values are deeply equal. */
export function same(expected: unknown, got: unknown): Verdict {
  if (isDeepStrictEqual(expected, got)) return { kind: 'PASSED' };
  return { kind: 'FAILED', message: `expected ${show(expected)}, got ${show(got)}` };
}

function show(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/** Turns an exception into a failure of that case, so that the run continues. */
async function guarded(check: () => Verdict | Promise<Verdict>): Promise<Verdict> {
  try {
    return await check();
  } catch (error) {
    return { kind: 'FAILED', message: `unexpected ${error instanceof Error ? error.stack : error}` };
  }
}
