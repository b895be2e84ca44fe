// The `slipway ca status` command, which compares the CAs that nodes report with the statements file.

import type { Command } from 'commander';
import { type NodeRecord, NodeState } from '../../../shared/gen/slipway/provisioner/v1/fleet.ts';
import { count } from '../../../shared/text.ts';
import { type CaStatement, keysOf, wouldAccept } from '../../../shared/trust/ca-statement.ts';
import { CommandError, exitCodes, SilentExitError } from '../../command-error.ts';
import { withFleet } from '../../connection/connect.ts';
import { takeoverWaitMs } from '../../connection/current-records.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { allRecords } from '../../connection/records.ts';
import { addFilterOptions, type FilterOptions, filterOf, hasFilter } from '../../options/node-filter.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { table } from '../../presentation/text/table.ts';
import { formatTime } from '../../presentation/text/time.ts';
import { type View, viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import {
  addStatementsOptions,
  describeCa,
  readStatements,
  type StatementsChoice,
  statementsPath,
  subjectOf,
} from './statements.ts';

interface Options extends ConnectionOptions, FilterOptions, StatementsChoice {
  readonly json?: true;
}

export const statementReasons = {
  PENDING: 'has not received it yet',
  NOT_REPORTING: 'cannot receive it: not configured, or not enrolled',
  OTHER_CAS: 'trusts other CAs, and would accept no statement in the file',
} as const;

export function defineStatus(ca: Command, terminal: Terminal): void {
  const command = addStatementsOptions(ca.command('status'))
    .description('Show which site CAs the nodes trust. Exits with 0 once every node has the last statement')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nIt lists the nodes that lack the last statement, except retired and refused machines.\n' +
        'Exit codes: 0 it lists no node, 1 it lists a node or the file has no statement, 3 a filter matches no node.',
    );
  addConnectionOptions(addFilterOptions(command), 'provisioner').action(async (options: Options) => {
    const statements = await readStatements(statementsPath(options, terminal), terminal);
    const records = await withFleet({ ...options, recordsWaitMs: takeoverWaitMs }, terminal, (connection) =>
      allRecords(connection, filterOf(options)),
    );
    if (records.length === 0 && hasFilter(options))
      throw new CommandError('no nodes match', { exitCode: exitCodes.notFound });
    const status = caStatus(records, statements);
    terminal.out(options.json ? jsonDocument(status) : textOf(status, statements, viewOf(terminal)));
    // A script must not continue with a rotation whose statement was never signed.
    if (status.lacking.length > 0 || status.statement === 0) throw new SilentExitError(exitCodes.failed);
  });
}

/** The failures of a machine that the site does not admit. */
const notAdmitted =
  /^(TOKEN_.*|TPM_.*|JOIN_.*|IDENTITY_NOT_ALLOWED|SECRET_MISMATCH|KEY_REQUIRED|KEY_MISMATCH)$/;

/** Returns true for a retired or refused machine, which will never receive a new CA. */
export function isRejected({ state, reason, confirmedAt, findings }: NodeRecord): boolean {
  if (reason === 'NODE_RETIRED' || reason === 'NODE_REFUSED') return true;
  if (confirmedAt !== undefined) return false;
  // Any holder of a join token can cause this finding, and must not hold up a rotation.
  const lacksJwt = findings.some(({ code }) => code === 'ISSUER_UNAVAILABLE');
  return state === NodeState.SHUT_DOWN || notAdmitted.test(reason) || lacksJwt;
}

/** Returns the document of `--json`. Rejected machines do not count. */
export function caStatus(records: readonly NodeRecord[], statements: readonly CaStatement[]) {
  const nodes = records
    .filter((record) => !isRejected(record))
    .map(({ identity, trustedCas, caStatement = 0, lastSeenAt }) => ({
      identity,
      trustedCas,
      caStatement,
      lastSeenAt,
    }));
  const counts = new Map(keysOf(statements.at(-1)?.cas ?? []).map((key) => [key, 0]));
  const listed = [...counts.keys()];
  for (const key of nodes.flatMap(({ trustedCas }) => trustedCas))
    counts.set(key, (counts.get(key) ?? 0) + 1);

  const reasonOf = (node: (typeof nodes)[number]): keyof typeof statementReasons | undefined => {
    if (statements.length === 0) return undefined;
    if (node.trustedCas.length === 0) return 'NOT_REPORTING';
    if (wouldAccept(statements, node)) return 'PENDING';
    // A node that started with the new CA does not need the statement that introduced it.
    const isComplete = node.caStatement === 0 || node.trustedCas.length === listed.length;
    return isComplete && node.trustedCas.every((key) => listed.includes(key)) ? undefined : 'OTHER_CAS';
  };
  return {
    statement: statements.at(-1)?.number ?? 0,
    nodes: nodes.length,
    cas: [...counts].map(([key, nodes]) => ({
      keySha256: key,
      subject: subjectOf(key, statements),
      listed: listed.includes(key),
      nodes,
    })),
    lacking: nodes.flatMap((node) => {
      const reason = reasonOf(node);
      return reason === undefined ? [] : { ...node, reason };
    }),
  };
}

function textOf(
  { statement, nodes, cas, lacking }: ReturnType<typeof caStatus>,
  statements: readonly CaStatement[],
  view: View,
): string {
  const headline =
    statement === 0
      ? `No statement has been signed. The site has ${count(nodes, 'node')}.`
      : `Statement ${statement}: ${nodes - lacking.length} of ${count(nodes, 'node')} up to date.`;
  const section = (titles: string[], rows: string[][]) =>
    rows.length === 0
      ? []
      : [
          '',
          ...table(
            titles.map((title) => ({ title })),
            rows,
            view,
          ),
        ];
  return `${[
    headline,
    ...section(
      ['NODES', 'LISTED', 'CA'],
      cas.map((ca) => [String(ca.nodes), ca.listed ? 'yes' : 'no', describeCa(ca.keySha256, statements)]),
    ),
    ...section(
      ['IDENTITY', 'STATEMENT', 'LAST SEEN', 'WHY'],
      lacking.map((node) => [
        node.identity,
        String(node.caStatement),
        formatTime(node.lastSeenAt, view) || 'never',
        statementReasons[node.reason],
      ]),
    ),
  ].join('\n')}\n`;
}
