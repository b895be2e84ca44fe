// The `slipway secret list` command.

import { pageSize, pagesOf } from '../../../client/pages.ts';
import {
  ListSecretsResponse,
  type SecretSummary,
} from '../../../shared/gen/slipway/provisioner/v1/secrets.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError, exitCodes } from '../../command-error.ts';
import { withSecrets } from '../../connection/connect.ts';
import type { ConnectionOptions } from '../../connection/options.ts';
import { printJson } from '../../presentation/json/print.ts';
import { type Column, table } from '../../presentation/text/table.ts';
import { formatRoughSpan } from '../../presentation/text/time.ts';
import { type View, viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';

const columns: readonly Column[] = [
  { title: 'NAME', noTruncate: true },
  { title: 'FOR', noTruncate: true },
  { title: 'STATE', noTruncate: true },
  { title: 'SET', noTruncate: true },
  { title: 'BY' },
  { title: 'PROFILES', optional: true },
];

const maxProblems = 20;

/** @param name empty for all secrets */
export async function listSecrets(
  name: string,
  options: ConnectionOptions & { readonly json?: true },
  terminal: Terminal,
): Promise<void> {
  const secrets: SecretSummary[] = [];
  await withSecrets(options, terminal, async ({ client, call }) => {
    for await (const page of pagesOf((pageToken) => call(client.listSecrets, { name, pageSize, pageToken })))
      secrets.push(...page.secrets);
  });
  if (name !== '' && secrets.length === 0)
    throw new CommandError(`there is no secret ${name}`, { exitCode: exitCodes.notFound });
  if (options.json) {
    const type = 'slipway.provisioner.v1.ListSecretsResponse';
    return await printJson(type, ListSecretsResponse, { secrets, nextPageToken: '' }, terminal);
  }
  if (secrets.length === 0) return terminal.err('no secret is stored, and the profiles list none\n');
  const view = viewOf(terminal);
  const rows = secrets.map((secret) => rowOf(secret, view).map((cell) => printable(cell)));
  terminal.out(`${table(columns, rows, view).join('\n')}\n`);
  const problems = new Set(secrets.flatMap(({ problem }) => problem || []));
  for (const problem of [...problems].slice(0, maxProblems)) terminal.err(`warning: ${printable(problem)}\n`);
}

function rowOf(secret: SecretSummary, { now }: View): string[] {
  const { name, setAt, setBy, profiles } = secret;
  const age = setAt === undefined ? '-' : `${formatRoughSpan(Math.max(0, now - setAt.getTime()))} ago`;
  return [name, scopeOf(secret), stateOf(secret), age, setBy || '-', profiles.join(', ')];
}

function scopeOf({ node, nodes, stored, problem }: SecretSummary): string {
  if (node !== '') return node;
  if (nodes > 0) return count(nodes, 'node');
  return stored || problem === '' ? 'shared' : '-';
}

function stateOf({ stored, problem }: SecretSummary): string {
  if (problem !== '') return stored ? 'unusable' : 'missing';
  return stored ? 'stored' : 'in secrets_dir';
}
