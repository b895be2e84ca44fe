// The `slipway cluster import` command.

import { resolve } from 'node:path';
import type { Command } from 'commander';
import { systemClock } from '../../../shared/async/clock.ts';
import { ConfigError } from '../../../shared/config-error.ts';
import { StartError } from '../../../shared/process/start-error.ts';
import { loggerTo } from '../../../shared/telemetry/logger.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { withProgress } from '../../site/backup/progress.ts';
import type { Terminal } from '../../terminal.ts';

interface ImportOptions {
  readonly dataDir?: string;
  readonly config?: string;
  readonly json?: true;
}

export function defineImport(cluster: Command, terminal: Terminal): void {
  cluster
    .command('import')
    .description(
      "Copy a stopped provisioner's events, node records, keyed store, webhook cursors and pause into an empty database",
    )
    .option('--data-dir <DIR>', "the provisioner's data directory (default: its data_dir setting)")
    .option(
      '--config <FILE>',
      'configuration file (default: SLIPWAY_CONFIG, or /etc/slipway/provisioner.yaml)',
    )
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      "\nThe site and the database come from the provisioner's settings site and cluster.url or cluster.url_file,\n" +
        'or from SLIPWAY_SITE and SLIPWAY_CLUSTER_URL.',
    )
    .action(async (options: ImportOptions) => {
      try {
        await runImport(options, terminal);
      } catch (error) {
        if (error instanceof ConfigError) throw new UsageError(error.message, { cause: error });
        throw error instanceof StartError ? new CommandError(error.message, { cause: error }) : error;
      }
    });
}

async function runImport(options: ImportOptions, terminal: Terminal): Promise<void> {
  if (options.dataDir === '') throw new UsageError('--data-dir is empty');
  const { loadStorageConfig } = await import('../../../services/provisioner/config.ts');
  const {
    site,
    member,
    data_dir: configured,
  } = loadStorageConfig({ file: options.config, env: terminal.env });
  if (member === undefined) {
    throw new UsageError(
      "no database is configured: set cluster.url in the provisioner's file and pass --config, or set SLIPWAY_CLUSTER_URL",
    );
  }
  const { importDataDir } = await import('../../../services/provisioner/offline/restore.ts');
  const dataDir = resolve(options.dataDir ?? configured);
  const result = await withProgress(terminal, ({ err }, progress) => {
    const write = (line: string) => err(`warning: ${(JSON.parse(line) as { msg: string }).msg}\n`);
    const log = loggerTo({ write }, { service: 'provisioner', site, level: 'warn' });
    return importDataDir(member.url, { dataDir, site, clock: systemClock, log }, progress);
  });
  const { database, logId, lastSequence, events, nodeRecords, webhooks, keyedEntries, counters, paused } =
    result;
  if (options.json === true) {
    const counts = { last_sequence: lastSequence, events, node_records: nodeRecords, webhooks };
    const keyed = { keyed_entries: keyedEntries, counters };
    terminal.out(jsonDocument({ site, database, log_id: logId, ...counts, ...keyed, paused }));
    return;
  }
  terminal.out(
    `Imported site ${site} into ${database}.\n` +
      `  events:        ${events}, up to number ${lastSequence} of log ${logId}\n` +
      `  node records:  ${nodeRecords}\n` +
      `  keyed entries: ${keyedEntries}\n` +
      `  counters:      ${counters}\n` +
      `  webhooks:      ${webhooks}\n` +
      `  paused:        ${paused ? 'yes' : 'no'}\n` +
      'Start the provisioners with cluster.url set. Do not start one on this data directory without it.\n',
  );
}
