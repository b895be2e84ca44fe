// The `slipway token list` command, which lists the tokens that the site has issued or revoked.

import type { Command } from 'commander';
import { formatDuration } from '../../../shared/config/durations.ts';
import { ListTokensResponse, type TokenSummary } from '../../../shared/gen/slipway/provisioner/v1/tokens.ts';
import { fromDuration } from '../../../shared/grpc/time.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { withTokens } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { fetchTokens } from '../../connection/tokens.ts';
import { printJson } from '../../presentation/json/print.ts';
import { type Column, table } from '../../presentation/text/table.ts';
import { formatRoughSpan } from '../../presentation/text/time.ts';
import { type View, viewOf } from '../../presentation/text/view.ts';
import { abbreviationLength, tokenState } from '../../presentation/tokens.ts';
import type { Terminal } from '../../terminal.ts';

const columns: readonly Column[] = [
  { title: 'FINGERPRINT', noTruncate: true },
  { title: 'STATE', noTruncate: true },
  { title: 'USED', noTruncate: true, alignRight: true },
  { title: 'EXPIRES', noTruncate: true },
  { title: 'ISSUED', noTruncate: true },
  { title: 'BY' },
  { title: 'NOTE', optional: true },
];

const omitted =
  'A token that no command has reported to the site appears only if it is revoked in the store. Entries of revoked_tokens do not add it.\n';

export function addListCommand(token: Command, terminal: Terminal): void {
  const list = token
    .command('list')
    .description('List the tokens that the site has issued, or revoked in its store (needs the admin role)')
    .option('--json', 'print JSON, with whole fingerprints');
  addConnectionOptions(list, 'provisioner').action(
    async (options: ConnectionOptions & { readonly json?: true }) => {
      const tokens = await withTokens(options, terminal, (connection) => fetchTokens(connection, ''));
      tokens.sort(
        (one, other) => Number(one.issuedAt ?? one.revokedAt) - Number(other.issuedAt ?? other.revokedAt),
      );
      if (options.json) {
        const type = 'slipway.provisioner.v1.ListTokensResponse';
        await printJson(type, ListTokensResponse, { tokens, nextPageToken: '' }, terminal);
      } else if (tokens.length === 0) {
        terminal.err(`no tokens to list\n${omitted}`);
      } else {
        terminal.out(`${tokenLines(tokens, viewOf(terminal)).join('\n')}\n`);
        terminal.err(omitted);
      }
    },
  );
}

export function tokenLines(tokens: readonly TokenSummary[], view: View): string[] {
  const rows = tokens.map((token) => {
    const { issuedAt, expiresAt } = token;
    const expiry = expiresAt === undefined ? 'never' : relativeTime(expiresAt, view);
    const used = token.uses === 0 ? '-' : `${token.usesSpent}/${token.uses}`;
    const terms =
      issuedAt === undefined
        ? ['-', '-', '-', '-']
        : [used, expiry, relativeTime(issuedAt, view), token.issuedBy];
    const abbreviation = token.fingerprint.slice(0, abbreviationLength);
    return [abbreviation, tokenState(token, view.now), ...terms, noteOf(token)].map((cell) =>
      printable(cell),
    );
  });
  return table(columns, rows, view);
}

function relativeTime(date: Date, { now }: View): string {
  const offsetMs = date.getTime() - now;
  return offsetMs > 0 ? `in ${formatRoughSpan(offsetMs)}` : `${formatRoughSpan(-offsetMs)} ago`;
}

function noteOf({
  revokedBy,
  revokedByFile,
  joinRule,
  requireApproval,
  ephemeral,
  identities,
}: TokenSummary): string {
  return [
    ...(revokedBy === '' ? [] : [`revoked by ${revokedBy}`]),
    ...(revokedByFile ? ['in revoked_tokens'] : []),
    ...(joinRule === '' ? [] : [`join rule ${joinRule}`]),
    ...(requireApproval ? ['needs approval'] : []),
    ...(ephemeral === undefined ? [] : [`ephemeral (${formatDuration(fromDuration(ephemeral))})`]),
    ...(identities.length === 0 ? [] : [`for ${identities.join(' ')}`]),
  ].join(', ');
}
