// Detects a checkout whose files differ from the published revision, which is all that a plan can see.

import { existsSync } from 'node:fs';
import { withoutSecrets } from '../../../shared/model/profiles-revision.ts';
import { sitePaths } from '../../site/file-table.ts';
import { enclosingSite, siteFile } from '../../site/layout.ts';

/** Returns true if `slipway apply` would find profiles here. */
export function isInCheckout(): boolean {
  try {
    if (existsSync(sitePaths.profiles)) return true;
    const site = enclosingSite(process.cwd());
    return site !== undefined && existsSync(siteFile(site, sitePaths.profiles));
  } catch {
    // The working directory has been deleted.
    return false;
  }
}

/** Compares the checkout with a revision. Files that do not load count as edits. It never rejects. */
export async function hasLocalEdits(revision: string): Promise<boolean> {
  try {
    // Both load the profile compiler, which would slow down every start of the command.
    const { defaultProfilesFile } = await import('../../site/profiles.ts');
    const { readCheckout } = await import('../../site/checkout.ts');
    const { set } = await readCheckout(await defaultProfilesFile(), { detectsCopiedKeys: false });
    return withoutSecrets(set.revision) !== withoutSecrets(revision);
  } catch {
    return true;
  }
}
