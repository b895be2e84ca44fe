// Offers to revoke the unlimited token of a site that was a trial, and the tokens that its renewals have replaced. A
// conversion leaves a copy of the token in DIR/replaced, so a later run can repeat an offer that was declined.

import { globSync } from 'node:fs';
import { join } from 'node:path';
import { printable } from '../../../shared/telemetry/printable.ts';
import { readRevocationList, unlimitedPrefix } from '../../../shared/trust/revoked-tokens.ts';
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
  const times = tokens.map(({ unlimitedSince }) => unlimitedSince ?? 0);
  // The newest token is lost, so its time is unknown.
  if (losesToken && unlimitedTokensIn(removedFiles).length === 0)
    times.push(Math.floor(terminal.now().getTime() / 1000));
  if (times.length === 0) return undefined;
  const listed = await readRevocationList(siteFile(site, sitePaths.revokedTokens)).catch(() => undefined);
  const entries = [
    `${unlimitedPrefix}${Math.max(...times)}`,
    ...tokens.map(({ fingerprint }) => `sha256:${fingerprint}`),
  ].filter((entry) => !listed?.has(entry));
  if (entries.length === 0) return undefined;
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
    const text = `The unlimited token is still valid, and any machine that has it can join. To revoke it, add to ${list}:`;
    return `\n${prose(text)}\n${entries.map((entry) => `  ${entry}\n`).join('')}`;
  }
  const comment = `${now.toISOString().slice(0, 10)} the unlimited token`;
  await appendToList(list, entries.map((entry) => `${entry}  # ${comment}\n`).join(''));
  const text =
    `Revoked the unlimited token, and every older token without a limit, in ${list}. Enrolled nodes keep working. ` +
    'If the services run on several machines, copy that file to each.';
  return `\n${prose(text)}\n`;
}
