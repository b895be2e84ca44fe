// Offers to revoke the unlimited token of a site that was a trial, and the tokens that its renewals have replaced. A
// conversion leaves a copy of the token in DIR/replaced, so a later run can repeat an offer that was declined.

import { globSync } from 'node:fs';
import { basename, join } from 'node:path';
import { printable } from '../../../shared/telemetry/printable.ts';
import { isRevoked, readRevocationList, unlimitedPrefix } from '../../../shared/trust/revoked-tokens.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { confirm } from '../../confirm.ts';
import type { Preset } from '../../site/create/preset.ts';
import { unlimitedTokensIn } from '../../site/create/starter-files.ts';
import { siteDirectories, sitePaths } from '../../site/file-table.ts';
import { siteFile } from '../../site/layout.ts';
import { appendToList } from '../../site/revocation-list.ts';
import type { Terminal } from '../../terminal.ts';
import { prose } from './paragraphs.ts';

export interface TokenOffer {
  /** The lines for `revoked_tokens`. */
  readonly entries: readonly string[];
  readonly isAccepted: boolean;
}

/**
 * Asks the operator, and changes nothing. A replaced token leaves no copy, so only its time of issue can revoke it.
 *
 * @returns undefined if the site has no unlimited token that may be valid
 * @throws UsageError without a terminal and --yes
 */
export async function offerRevocation(
  site: string,
  { removedFiles, losesToken }: Preset,
  terminal: Terminal,
): Promise<TokenOffer | undefined> {
  const copies = globSync(`${siteDirectories.replaced}/*/*`, { cwd: site }).map((path) => join(site, path));
  const tokens = unlimitedTokensIn([...removedFiles, ...copies]);
  if (!losesToken && tokens.length === 0) return undefined;
  const newest = Math.max(0, ...tokens.map(({ unlimitedSince }) => unlimitedSince ?? 0));
  // User data can have an older token, so only the token's own file shows when the last one was issued.
  const ownFiles = (losesToken ? removedFiles : copies).filter((path) => basename(path) === sitePaths.token);
  const until = unlimitedTokensIn(ownFiles).length > 0 ? newest : Math.floor(terminal.now().getTime() / 1000);
  const listed = await readRevocationList(siteFile(site, sitePaths.revokedTokens)).catch(() => undefined);
  const unlimitedSince = losesToken ? until : newest;
  if (listed && isRevoked(listed, { fingerprint: '', id: '', unlimitedSince })) return undefined;
  const entries = [`${unlimitedPrefix}${until}`, ...tokens.map(({ fingerprint }) => `sha256:${fingerprint}`)];
  const question = {
    action: 'revoke the unlimited token',
    site: `of the site in ${printable(site)}`,
    details: ', and every older token without a limit, so that no new machine can join with them',
  };
  try {
    await confirm(question, terminal);
    return { entries, isAccepted: true };
  } catch (error) {
    if (!(error instanceof CommandError) || error instanceof UsageError) throw error;
    return { entries, isAccepted: false };
  }
}

/** Revokes the tokens if the operator has agreed. Returns a paragraph that says whether they are valid. */
export async function settleOffer(
  site: string,
  { entries, isAccepted }: TokenOffer,
  now: Date,
): Promise<string> {
  // The file needs neither a running provisioner nor the admin role, and both services read it.
  const list = siteFile(site, sitePaths.revokedTokens);
  if (!isAccepted) {
    const text = `Each unlimited token that you have not revoked is still valid, and lets any machine join. To revoke them, add to ${list}:`;
    return `\n${prose(text)}\n${entries.map((entry) => `  ${entry}\n`).join('')}`;
  }
  const comment = `${now.toISOString().slice(0, 10)} the unlimited token`;
  await appendToList(list, entries.map((entry) => `${entry}  # ${comment}\n`).join(''));
  const text =
    `Revoked the unlimited token, and every older token without a limit, in ${list}. Enrolled nodes keep working. ` +
    'If the services run on several machines, copy that file to each.';
  return `\n${prose(text)}\n`;
}
