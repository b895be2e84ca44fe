// Validation rules that span several settings, such as one timeout having to exceed another.

import * as z from 'zod';
import { dotted } from './issues.ts';

/**
 * Creates a zod check: `schema.check(rule(['run_timeout', 'upgrade_timeout'], (c) => …))`. It runs even if
 * unrelated settings are invalid, so that all problems are reported together.
 *
 * @param paths dotted paths of the settings that the rule reads. The rule is skipped if any of them is
 *   invalid. Its problem is reported at the first path.
 * @param validate returns a problem message, or undefined
 */
export function rule<Config>(
  paths: readonly [string, ...string[]],
  validate: (config: Config) => string | undefined,
): z.core.$ZodCheck<Config> {
  const check = z.superRefine<Config>((config, context) => {
    const message = validate(config);
    if (message !== undefined) context.addIssue({ code: 'custom', path: paths[0].split('.'), message });
  });
  check._zod.def.when = ({ issues }) =>
    !issues.some((issue) => {
      const invalidPath = dotted(issue.path ?? []);
      // The map itself is invalid, as when a key such as `tls:` has no value.
      if (invalidPath === '' && issue.code === 'invalid_type') return true;
      return paths.some((path) => covers(path, invalidPath) || covers(invalidPath, path));
    });
  return check;
}

function covers(outer: string, inner: string): boolean {
  return inner === outer || inner.startsWith(`${outer}.`) || inner.startsWith(`${outer}[`);
}
