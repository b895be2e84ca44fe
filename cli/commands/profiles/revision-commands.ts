// The `slipway profiles history` and `slipway profiles export` commands.

import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import { bundleProblem } from '../../../services/provisioner/offline/profiles.js';
import { messageOf } from '../../../shared/errors.js';
import { expandHome } from '../../../shared/files/home.js';
import {
  ListRevisionsResponse,
  RevisionServiceService,
} from '../../../shared/gen/slipway/provisioner/v1/revisions.js';
import { shortRevision } from '../../../shared/model/profiles-revision.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { count } from '../../../shared/text.js';
import { CommandError, UsageError } from '../../command-error.js';
import type { Connection } from '../../connection/connect.js';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.js';
import { fetchBundle, findRevision, revisionTimeout, withRevisions } from '../../connection/revisions.js';
import { printJson } from '../../presentation/json/print.js';
import { viewOf } from '../../presentation/text/view.js';
import type { Terminal } from '../../terminal.js';
import { historyLines } from './history-lines.js';

interface Options extends ConnectionOptions {
  readonly revision?: string;
  readonly json?: true;
}

export function addRevisionCommands(profiles: Command, terminal: Terminal): void {
  const history = profiles
    .command('history')
    .description('List the published revisions, newest first')
    .option('--json', 'print JSON');
  addConnectionOptions(history, 'provisioner').action((options: Options) =>
    withRevisions(options, terminal, (connection) => listHistory(connection, options, terminal)),
  );
  const exported = profiles
    .command('export')
    .description('Write the files of a published revision')
    .argument('<DIR>', 'a new or empty directory')
    .option('--revision <ID>', 'the revision (default: the current one)');
  addConnectionOptions(exported, 'provisioner', revisionTimeout).action(
    (directory: string, options: Options) =>
      withRevisions(options, terminal, (connection) =>
        exportFiles(connection, expandHome(directory, terminal.env), options, terminal),
      ),
  );
}

async function listHistory(
  { call }: Connection<unknown>,
  { json }: Options,
  terminal: Terminal,
): Promise<void> {
  const response = await call(RevisionServiceService.listRevisions, {});
  if (json)
    return await printJson(
      'slipway.provisioner.v1.ListRevisionsResponse',
      ListRevisionsResponse,
      response,
      terminal,
    );
  if (response.revisions.length === 0)
    return terminal.err('no revision has been published; run "slipway apply"\n');
  terminal.out(`${historyLines(response.revisions, viewOf(terminal)).join('\n')}\n`);
}

async function exportFiles(
  connection: Connection<unknown>,
  directory: string,
  { revision }: Options,
  terminal: Terminal,
): Promise<void> {
  if (directory === '') throw new UsageError('DIR is empty. Pass "." for the current directory.');
  if ((await readdir(directory).catch(() => [])).length > 0)
    throw new UsageError(`${printable(directory)} is not empty; choose a new directory`);
  const { id } = await findRevision(connection, revision);
  const bundle = await fetchBundle(connection, id);
  const problem = bundleProblem(bundle);
  if (problem !== undefined)
    throw new CommandError(`cannot export revision ${shortRevision(id)}: ${printable(problem)}`);
  for (const { path, content } of bundle.files) {
    const target = join(directory, path);
    try {
      await mkdir(dirname(target), { recursive: true });
      await writeFile(target, content, { flag: 'wx' });
    } catch (cause) {
      throw new CommandError(printable(`cannot write ${target}: ${messageOf(cause)}`), { cause });
    }
  }
  terminal.out(
    `Wrote ${count(bundle.files.length, 'file')} of revision ${shortRevision(id)} to ${printable(directory)}.\n`,
  );
}
