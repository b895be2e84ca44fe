// Reminds the operator that pods do not read the site's directory.

import { isOnKubernetes } from '../layout.ts';

/** Returns a line for a command that has changed the site's files, or none if the site is not on Kubernetes. */
export function secretsReminder(site: string | undefined): string[] {
  if (site === undefined || !isOnKubernetes(site)) return [];
  return ['The pods receive the changed files only when you apply "slipway kubernetes secrets" again.'];
}
