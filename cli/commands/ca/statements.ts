// Finds and reads a site's CA statements file.

import type { Command } from 'commander';
import { messageOf } from '../../../shared/errors.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { keySha256 } from '../../../shared/trust/ca-pin.ts';
import { type CaStatement, maxStatementsBytes, parseStatements } from '../../../shared/trust/ca-statement.ts';
import { UsageError } from '../../command-error.ts';
import { readText } from '../../files/read.ts';
import { sitePaths } from '../../site/file-table.ts';
import { findSite, type SiteChoice, siteOption } from '../../site/find.ts';
import { siteFile } from '../../site/layout.ts';
import type { Terminal } from '../../terminal.ts';

export interface StatementsChoice extends SiteChoice {
  readonly statements?: string;
}

export function addStatementsOptions(command: Command): Command {
  return command
    .option('--statements <FILE>', `the statements file (default: the site's ${sitePaths.caStatements})`)
    .addOption(siteOption());
}

/** @throws UsageError if no file is named and there is no site */
export function statementsPath({ statements, ...choice }: StatementsChoice, terminal: Terminal): string {
  return statements === undefined
    ? siteFile(findSite(choice, terminal), sitePaths.caStatements)
    : expandHome(statements, terminal.env);
}

/** @throws UsageError */
export async function readStatements(path: string, terminal: Terminal): Promise<CaStatement[]> {
  const text = await readText(path, 'the CA statements', terminal, { maxLength: maxStatementsBytes });
  try {
    return parseStatements(text);
  } catch (cause) {
    throw new UsageError(`${path}: ${messageOf(cause)}`, { cause });
  }
}

/** Returns the start of a key hash, and the CA's subject if a statement lists it. */
export function describeCa(key: string, statements: readonly CaStatement[]): string {
  return printable(`${key.slice(0, 12)} ${subjectOf(key, statements) ?? ''}`.trim());
}

export function subjectOf(key: string, statements: readonly CaStatement[]): string | undefined {
  const certificate = statements.flatMap(({ cas }) => cas).find((each) => keySha256(each) === key);
  return certificate?.subject?.replaceAll('\n', ', ');
}
