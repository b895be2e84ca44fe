// Reads and verifies a mock node's on-disk state, for tests and debugging. It is safe to use while the node
// runs and after it was killed.

import { createHash } from 'node:crypto';
import { basename, join } from 'node:path';
import { isHelperFile } from '../../../services/mock-node/platform/helper-files.ts';
import { diskFiles, type Files } from '../../../shared/agent/state/files.ts';
import {
  certificateName,
  configurationEntries,
  csrFile,
  csrKeyFile,
  manifestPath,
  seedFile,
  settingsFile,
  stagedPath,
} from '../../../shared/agent/state/layout.ts';
import { decodeManifest } from '../../../shared/agent/state/manifest.ts';
import type { CommittedConfiguration, RunRecord } from '../../../shared/agent/state/node-state.ts';
import { parseSettings, type Settings } from '../../../shared/agent/state/settings.ts';
import { findKeyMismatches, findWrongKeyModes, modeProblem, type ReadFile } from './key-problems.ts';

export interface NodeOnDisk {
  readonly identity: string;
  /** The number of configurations ever committed. A repeat of the same content does not count. */
  readonly configurations: number;
  /** The run of the last committed configuration. Empty if there is none. */
  readonly runId: string;
  /** The hex digest of that configuration. Empty if there is none. */
  readonly digest: string;
  /** COMMITTED until the node starts with it. NONE if there is none, or after a withdrawn one was removed. */
  readonly status: CommittedConfiguration['status'] | 'NONE';
  /** The stage of that run. NONE if there is none. */
  readonly stage: RunRecord['stage'] | 'NONE';
  /** The version that the last upgrade installed. Undefined if the node has never been upgraded. */
  readonly release: string | undefined;
  /** True if the node started with that configuration and left provisioning mode. */
  readonly confirmed: boolean;
  /** All recorded runs, in order of their last update. */
  readonly runs: readonly RunRecord[];
  /** The installed settings. Empty if there are none. */
  readonly settings: Settings;
  /**
   * Inconsistencies: files that are missing, changed, left over or have wrong permissions, and credentials
   * that do not match the node's keys. Empty if the state is consistent.
   */
  readonly problems: readonly string[];
}

/**
 * Reads the state of one node.
 *
 * @param directory the node's directory, --dir/IDENTITY; a missing folder reads as a new node
 * @throws ManifestError if the manifest is invalid
 */
export async function readNodeState(directory: string, files: Files = diskFiles): Promise<NodeOnDisk> {
  const manifest = manifestPath(directory);
  for (;;) {
    const before = await files.read(manifest);
    const read = await readOnce(directory, before, files);
    const after = await files.read(manifest);
    // A concurrent start moves files, so retry if the manifest changed during the read.
    if (before?.toString() === after?.toString()) return read;
  }
}

async function readOnce(directory: string, manifest: Buffer | undefined, files: Files): Promise<NodeOnDisk> {
  const state = manifest === undefined ? undefined : decodeManifest(manifest.toString());
  const configuration = state?.configuration;
  const runs = state?.runs ?? [];
  const run = runs.find(({ runId }) => runId === configuration?.runId);
  const settings = await files.read(join(directory, settingsFile));
  return {
    identity: state?.identity ?? basename(directory),
    configurations: state?.configurations ?? 0,
    runId: configuration?.runId ?? '',
    digest: configuration?.digest ?? '',
    status: configuration?.status ?? 'NONE',
    stage: run?.stage ?? 'NONE',
    release: state?.release,
    confirmed: configuration?.status === 'INSTALLED' && run?.stage === 'CONFIRMED',
    runs,
    settings: parseSettings(settings?.toString() ?? ''),
    problems: await findProblems(directory, configuration, files),
  };
}

async function findProblems(
  directory: string,
  configuration: CommittedConfiguration | undefined,
  files: Files,
): Promise<string[]> {
  const problems: string[] = [];
  const readInstalled: ReadFile = async (path) => (await files.read(join(directory, path)))?.toString();
  const expected =
    configuration === undefined || configuration.status === 'WITHDRAWN' ? [] : configuration.files;
  const listed = new Set(expected.map(({ path }) => path));
  const staged = new Map<string, string>();
  for (const [index, { path, sha256, mode }] of expected.entries()) {
    let at = join(directory, path);
    let content: Buffer | undefined;
    if (configuration?.status === 'COMMITTED') {
      const stagedFile = stagedPath(directory, configuration.staging, index);
      content = await files.read(stagedFile);
      if (content !== undefined) {
        staged.set(path, content.toString());
        at = stagedFile;
      }
    }
    // Reuses the staged content if it was found, because a start may move the file at any moment.
    content ??= await files.read(at);
    if (content === undefined) problems.push(`${path} is missing`);
    else if (createHash('sha256').update(content).digest('hex') !== sha256) problems.push(`${path} differs`);
    if (mode !== undefined) problems.push(...modeProblem(path, mode, await files.mode(at)));
  }
  const certificates = [...listed].filter(
    (path) => basename(path) === certificateName && !isHelperFile({ path }),
  );
  problems.push(...(await findKeyMismatches(readInstalled, certificates)));
  const ownKeys = new Set([seedFile, ...(listed.has(csrKeyFile) ? [] : [csrKeyFile, csrFile])]);
  if (staged.size > 0) {
    const afterStart: ReadFile = async (path) => {
      return staged.get(path) ?? (listed.has(path) || ownKeys.has(path) ? readInstalled(path) : undefined);
    };
    problems.push(...(await findKeyMismatches(afterStart, certificates)));
  }
  problems.push(...(await findWrongKeyModes(directory, files)));
  // While a configuration is committed or withdrawn, the installed files belong to an earlier one.
  if (configuration?.status === 'INSTALLED' || configuration === undefined) {
    for (const path of await installedFiles(directory, files)) {
      if (!listed.has(path) && !ownKeys.has(path)) problems.push(`${path} is left over`);
    }
  }
  return problems;
}

async function installedFiles(directory: string, files: Files): Promise<string[]> {
  const present = new Set(await files.list(directory));
  const paths: string[] = [];
  for (const entry of configurationEntries) {
    if (!present.has(entry)) continue;
    if (entry.includes('.')) paths.push(entry);
    else for (const name of await files.list(join(directory, entry))) paths.push(`${entry}/${name}`);
  }
  return paths;
}
