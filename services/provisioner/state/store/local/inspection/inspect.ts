// Verifies an event log in a child process, because a damaged file can crash its reader.

import { spawn } from 'node:child_process';
import { createReadStream } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { modulePath } from '../../../../../../shared/process/module-path.ts';
import { tryToWrite } from '../disk.ts';
import { type InspectionResult, readFailedExitCode } from './result.ts';

/** The signals that a truncated or corrupt file can cause. */
const fatalSignals: readonly (NodeJS.Signals | null)[] = [
  'SIGSEGV',
  'SIGBUS',
  'SIGABRT',
  'SIGILL',
  'SIGFPE',
  'SIGTRAP',
];

const outOfMemory = /out of memory|allocation failed|bad_alloc/i;

/** The inspection itself failed, so the state of the log is unknown. */
class InspectionError extends Error {
  override readonly name = 'InspectionError';
}

/** The reader crashed. Either the file or the environment, such as a memory limit, can be the cause. */
interface Crash {
  readonly kind: 'CRASHED';
  readonly why: string;
}

/** Reads the log in `folder` once. */
export type ReadLog = (folder: string, site: string) => Promise<InspectionResult | Crash>;

/** Enough space for an empty log. */
const emptyLogBytes = 64 * 1024;

/**
 * Verifies the whole log, which takes a few seconds per million events. A crash of the reader counts as corruption
 * only if it repeats, the disk can read the file, and the same reader can open an empty log beside it.
 *
 * @throws InspectionError, or the file system's error
 */
export async function inspect(
  folder: string,
  site: string,
  read: ReadLog = readInChildProcess,
): Promise<InspectionResult> {
  const first = await read(folder, site);
  if (first.kind !== 'CRASHED') return first;
  // An I/O error on a mapped file arrives as SIGBUS. A plain read reports it as an error.
  await finished(createReadStream(join(folder, 'data.mdb')).resume());
  if (!(await readsEmptyLog(folder, site, read))) {
    throw new InspectionError(`the check also fails on an empty log: ${first.why}`);
  }
  const second = await read(folder, site);
  if (second.kind !== 'CRASHED') return second;
  return { kind: 'UNUSABLE', why: `the file is damaged: ${second.why}` };
}

async function readsEmptyLog(folder: string, site: string, read: ReadLog): Promise<boolean> {
  const empty = await mkdtemp(`${folder}.check-`);
  try {
    await tryToWrite(empty, emptyLogBytes);
    return (await read(empty, site)).kind === 'SOUND';
  } finally {
    await rm(empty, { recursive: true, force: true });
  }
}

function readInChildProcess(folder: string, site: string): Promise<InspectionResult | Crash> {
  return new Promise((resolve, reject) => {
    const { NODE_OPTIONS: _, ...env } = process.env;
    const args = [modulePath(import.meta.url, './main'), folder, site];
    const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    let stdout = '';
    let stderr = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
    child.stderr
      .setEncoding('utf8')
      .on('data', (text: string) => (stderr = `${stderr}${text}`.slice(0, 2_000)));
    child.on('error', (error) => reject(new InspectionError(error.message, { cause: error })));
    child.on('close', (code, signal) => {
      const output = stderr.trim() === '' ? '' : ` (${stderr.trim()})`;
      const ending = `${signal ?? `exit code ${code}`}${output}`;
      const hasCrashed = fatalSignals.includes(signal) || code === readFailedExitCode;
      if (code === 0 && stdout !== '') resolve(JSON.parse(stdout) as InspectionResult);
      else if (hasCrashed && !outOfMemory.test(stderr)) {
        resolve({ kind: 'CRASHED', why: `reading it crashed with ${ending}` });
      } else reject(new InspectionError(`the process that checks it ended with ${ending}`));
    });
  });
}
