// Offers to revoke the unlimited token of a site that was a trial. A conversion leaves a copy of the token in
// DIR/replaced, so a later run can repeat an offer that was declined.

import { globSync } from 'node:fs';
import { join } from 'node:path';
import { printable } from '../../../shared/telemetry/printable.ts';
import type { ProvisioningClaims } from '../../../shared/trust/provisioning-token.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { confirm } from '../../confirm.ts';
import type { Preset } from '../../site/create/preset.ts';
import { unlimitedTokensIn } from '../../site/create/starter-files.ts';
import { siteDirectories, sitePaths } from '../../site/file-table.ts';
import { siteFile } from '../../site/layout.ts';
import { appendToList } from '../../site/revocation-list.ts';
import { connectionsTo, readRevocations } from '../../site/revocations.ts';
import type { Terminal } from '../../terminal.ts';
import { prose } from './paragraphs.ts';

export interface TokenOffer {
  readonly tokens: readonly ProvisioningClaims[];
  readonly isAccepted: boolean;
}

/**
 * Asks the operator, and changes nothing.
 *
 * @returns undefined if the site has no unlimited token that may be valid
 * @throws UsageError without a terminal and --yes
 */
export async function offerRevocation(
  site: string,
  { removedFiles }: Preset,
  terminal: Terminal,
): Promise<TokenOffer | undefined> {
  const copies = globSync(`${siteDirectories.replaced}/*/*`, { cwd: site }).map((path) => join(site, path));
  const sources = { sites: [site], connections: () => connectionsTo(site, terminal) };
  const tokens: ProvisioningClaims[] = [];
  for (const token of unlimitedTokensIn([...removedFiles, ...copies])) {
    const { hasToken: isRevoked } = await readRevocations({ ...sources, token }, terminal);
    if (!isRevoked) tokens.push(token);
  }
  if (tokens.length === 0) return undefined;
  const question = {
    action: 'revoke the unlimited token',
    site: `of the site in ${printable(site)}`,
    details: ', so that no new machine can join with it',
  };
  try {
    await confirm(question, terminal);
    return { tokens, isAccepted: true };
  } catch (error) {
    if (!(error instanceof CommandError) || error instanceof UsageError) throw error;
    return { tokens, isAccepted: false };
  }
}

/** Revokes the tokens if the operator has agreed. Returns a paragraph that says whether they are valid. */
export async function settleOffer(
  site: string,
  { tokens, isAccepted }: TokenOffer,
  now: Date,
): Promise<string> {
  if (!isAccepted)
    return `\n${prose('The unlimited token is still valid, and any machine that has it can join. To revoke it, repeat this command.')}\n`;
  // The file needs neither a running provisioner nor the admin role, and both services read it.
  const list = siteFile(site, sitePaths.revokedTokens);
  const comment = `${now.toISOString().slice(0, 10)} the unlimited token`;
  await appendToList(list, tokens.map(({ fingerprint }) => `sha256:${fingerprint}  # ${comment}\n`).join(''));
  const text =
    `Revoked the unlimited token in ${list}. Enrolled nodes keep working. If the services run on several machines, ` +
    'copy that file to each. If an earlier renewal has replaced a token that images still have, revoke that one with "slipway token revoke".';
  return `\n${prose(text)}\n`;
}
