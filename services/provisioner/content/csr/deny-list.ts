// Compiles `cert_deny_list`: patterns for names that a certificate request must not contain.

import { loadRe2 } from '../../../../shared/on-demand-libraries.ts';

/** The default for `cert_deny_list`. */
export const defaultDenyPatterns: readonly string[] = [
  '\\.privileged.mcollective$',
  '\\.privileged.choria$',
  '\\.mcollective$',
  '\\.choria$',
];

export interface DenyList {
  /**
   * Returns the first pattern, as configured, that matches anywhere in the name, or undefined. Runs in time linear in
   * the length of the name for any pattern.
   */
  match(name: string): string | undefined;
}

export interface DenyListProblem {
  /** Zero-based position in the list. */
  readonly index: number;
  readonly pattern: string;
  readonly message: string;
}

/** Lists every pattern that is not a valid RE2 regular expression. */
export class DenyListError extends Error {
  override readonly name = 'DenyListError';
  readonly problems: readonly DenyListProblem[];

  constructor(problems: readonly DenyListProblem[]) {
    super(problems.map(({ pattern, message }) => `${JSON.stringify(pattern)}: ${message}`).join('; '));
    this.problems = problems;
  }
}

/**
 * Compiles regular expressions in RE2 syntax (https://github.com/google/re2/wiki/Syntax) without flags, so `$` matches
 * only at the end of the name. A pattern of the form `/text/` is stripped of all leading and trailing slashes. An empty
 * pattern matches every name.
 *
 * @throws DenyListError with every pattern that does not compile
 */
export function parseDenyList(patterns: readonly string[]): DenyList {
  const { RE2JS, RE2JSException } = loadRe2();
  const compiled: { pattern: string; expression: InstanceType<typeof RE2JS> }[] = [];
  const problems: DenyListProblem[] = [];
  for (const [index, pattern] of patterns.entries()) {
    try {
      compiled.push({ pattern, expression: RE2JS.compile(withoutSlashes(pattern)) });
    } catch (error) {
      if (!(error instanceof RE2JSException)) throw error;
      problems.push({ index, pattern, message: explain(error.message) });
    }
  }
  if (problems.length > 0) throw new DenyListError(problems);
  return { match: (name) => compiled.find(({ expression }) => expression.test(name))?.pattern };
}

function withoutSlashes(pattern: string): string {
  // As in Choria Provisioner, "/" and "//" are literal slashes, which no host name contains.
  if (pattern.length < 3 || !pattern.startsWith('/') || !pattern.endsWith('/')) return pattern;
  return pattern.replace(/^\/+/, '').replace(/\/+$/, '');
}

function explain(message: string): string {
  return `not a valid regular expression in RE2 syntax: ${message.replace(/^error parsing regexp: /, '')}`;
}
