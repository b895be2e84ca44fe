// Helps with mistyped names: suggests the full name for a short one, and warns of an exclusion that has no effect.

import { FleetServiceService as fleet, NodeFilter } from '../../shared/gen/slipway/provisioner/v1/fleet.js';
import { printable } from '../../shared/telemetry/printable.js';
import { CommandError } from '../command-error.js';
import type { Terminal } from '../terminal.js';
import type { Connection } from './connect.js';
import { extra } from './extra.js';

type Caller = Pick<Connection<unknown>, 'call'>;

const maxSuggestions = 3;

/** Returns the message suffix `; did you mean x?`, or an empty string if no other name starts with this one. */
export async function suggestName(caller: Caller, identity: string): Promise<string> {
  const name = identity.toLowerCase();
  for (const glob of [`${name}.*`, `${name}?*`]) {
    const names = (await namesMatching(caller, glob)) ?? [];
    if (names.length > 0) return `; did you mean ${printable(names.join(' or '))}?`;
  }
  return '';
}

/** An exclusion with a short name would leave its node selected. */
export async function warnOfUnusedExclusions(
  caller: Caller,
  globs: readonly string[],
  terminal: Terminal,
): Promise<void> {
  for (const glob of globs) {
    if ((await namesMatching(caller, glob))?.length !== 0) continue;
    terminal.err(`warning: --exclude ${printable(glob)} matches no node${await suggestName(caller, glob)}\n`);
  }
}

/** Returns the first names, or undefined if the call fails. */
async function namesMatching({ call }: Caller, match: string): Promise<string[] | undefined> {
  const request = { filter: NodeFilter.create({ match }), pageSize: maxSuggestions, pageToken: '' };
  const page = await extra(call(fleet.listNodeRecords, request));
  return page instanceof CommandError ? undefined : page?.records.map(({ identity }) => identity);
}
