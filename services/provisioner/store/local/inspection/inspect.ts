// Verifies an event log in a child process, because a damaged file can crash its reader.

import { spawn } from 'node:child_process';
import { nodeArgsFor } from '../../../../../shared/process/node-args.js';
import type { InspectionResult } from './result.js';

/** The signals that a truncated or corrupt file can cause. */
const fatalSignals: readonly (NodeJS.Signals | null)[] = [
  'SIGSEGV',
  'SIGBUS',
  'SIGABRT',
  'SIGILL',
  'SIGFPE',
  'SIGTRAP',
];

/** The inspection itself failed, so the state of the log is unknown. */
class InspectionError extends Error {
  override readonly name = 'InspectionError';
}

/**
 * Verifies the whole log, which takes a few seconds per million events.
 *
 * @throws InspectionError
 */
export function inspect(folder: string, site: string): Promise<InspectionResult> {
  return new Promise((resolve, reject) => {
    const { NODE_OPTIONS: _, ...env } = process.env;
    const args = [...nodeArgsFor(import.meta.url, '../../../events/log/inspection/main'), folder, site];
    const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    let stdout = '';
    let stderr = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
    child.stderr
      .setEncoding('utf8')
      .on('data', (text: string) => (stderr = `${stderr}${text}`.slice(-2_000)));
    child.on('error', (error) => reject(new InspectionError(error.message, { cause: error })));
    child.on('close', (code, signal) => {
      if (code === 0) resolve(JSON.parse(stdout) as InspectionResult);
      else if (fatalSignals.includes(signal))
        resolve({ kind: 'UNUSABLE', why: describeCrash(signal, stderr) });
      else reject(new InspectionError(`${signal ?? `exit code ${code}`}: ${stderr.trim()}`));
    });
  });
}

function describeCrash(signal: NodeJS.Signals | null, stderr: string): string {
  const output = stderr.trim();
  return `the file is damaged: reading it crashed with ${signal}${output === '' ? '' : ` (${output})`}`;
}
