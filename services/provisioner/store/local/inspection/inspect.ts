// Has the file of a log looked at by a process of its own, which a damaged file may end.

import { spawn } from 'node:child_process';
import { nodeArgsFor } from '../../../../../shared/process/node-args.js';
import type { InspectionResult } from './result.js';

/** With these a process ends that meets with what cannot be: no memory where the file is cut off, or nonsense in it. */
const fatalSignals: readonly (NodeJS.Signals | null)[] = [
  'SIGSEGV',
  'SIGBUS',
  'SIGABRT',
  'SIGILL',
  'SIGFPE',
  'SIGTRAP',
];

/** The file could not be looked at: what it is like is not known. */
class InspectionError extends Error {
  override readonly name = 'InspectionError';
}

/**
 * Reads all of a log: some seconds for a million events.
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
  return `it is damaged: whoever reads it is ended by ${signal}${output === '' ? '' : ` (${output})`}`;
}
