// The `slipway profiles history` and `slipway profiles export` commands.

import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import { bundleProblem } from '../../../services/provisioner/offline/profiles.ts';
import { messageOf } from '../../../shared/errors.ts';
import { expandHome } from '../../../shared/files/home.ts';
import { ChangeServiceService } from '../../../shared/gen/slipway/provisioner/v1/changes.ts';
import { Revision, RevisionServiceService } from '../../../shared/gen/slipway/provisioner/v1/revisions.ts';
import { shortRevision } from '../../../shared/model/profiles-revision.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { count } from '../../../shared/text.ts';
import { CommandError, UsageError } from '../../command-error.ts';
import { type Connection, withProvisioner } from '../../connection/connect.ts';
import { addConnectionOptions, type ConnectionOptions } from '../../connection/options.ts';
import { fetchBundle, findRevision, revisionTimeout } from '../../connection/revisions.ts';
import { jsonDocument } from '../../presentation/json/print.ts';
import { viewOf } from '../../presentation/text/view.ts';
import type { Terminal } from '../../terminal.ts';
import { historyLines } from './history-lines.ts';

interface Options extends ConnectionOptions {
  readonly revision?: string;
  readonly verbose?: true;
  readonly json?: true;
}

export function addRevisionCommands(profiles: Command, terminal: Terminal): void {
  const history = profiles
    .command('history')
    .description('List the changes, newest first')
    .option('-v, --verbose', 'also show the revision, the commit and the rollout of each change')
    .option('--json', 'print JSON');
  addConnectionOptions(history, 'provisioner').action((options: Options) =>
    withProvisioner(options, terminal, (connection) => listHistory(connection, options, terminal)),
  );
  const exported = profiles
    .command('export')
    .description('Write the files of a published revision')
    .argument('<DIR>', 'a new or empty directory')
    .option('--revision <ID>', 'the ID of a change, a revision or a commit (default: the current revision)');
  addConnectionOptions(exported, 'provisioner', revisionTimeout).action(
    (directory: string, options: Options) =>
      withProvisioner(options, terminal, (connection) =>
        exportFiles(connection, expandHome(directory, terminal.env), options, terminal),
      ),
  );
}

async function listHistory(
  connection: Connection<unknown>,
  { json, verbose }: Options,
  terminal: Terminal,
): Promise<void> {
  const { revisions } = await connection.call(RevisionServiceService.listRevisions, {});
  const { changes } = await connection.call(ChangeServiceService.listChanges, {});
  if (json) {
    const { toDocument } = await import('../../presentation/json/document.ts');
    const documents = revisions.map((revision) => {
      const { title, author } = changes.find(({ id }) => id === revision.change) ?? {};
      return { ...toDocument('slipway.provisioner.v1.Revision', Revision, revision), title, author };
    });
    return terminal.out(jsonDocument({ revisions: documents }));
  }
  if (revisions.length === 0) return terminal.err('no revision has been published; run "slipway apply"\n');
  const lines = historyLines(changes, viewOf(terminal), verbose);
  terminal.out(`${lines.join('\n')}\n`);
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
