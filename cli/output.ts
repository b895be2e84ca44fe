// Writes a command's output, and keeps the exit code truthful if the output is closed or cannot be written.

import { errorCode } from '../shared/errors.ts';
import type { Terminal } from './terminal.ts';

/**
 * If standard output fails, a command that streams a list (and so calls `drained`) exits. Any other command runs to
 * its end, because it may be changing nodes or about to fail. A reader that closes the pipe is not an error.
 */
export function standardOutput(process: NodeJS.Process): Pick<Terminal, 'out' | 'drained' | 'err'> {
  const { stdout, stderr } = process;
  let hasFailed = false;
  let isStreaming = false;
  stderr.on('error', () => {});
  stdout.on('error', (error) => {
    if (!hasFailed && errorCode(error) !== 'EPIPE') {
      stderr.write(`slipway: cannot write to standard output: ${error.message}\n`);
      process.once('exit', () => {
        process.exitCode ||= 1;
      });
    }
    hasFailed = true;
    if (isStreaming) process.exit();
  });
  return {
    out: (text) => void (hasFailed || stdout.write(text)),
    drained: () => {
      isStreaming = true;
      if (hasFailed) process.exit();
      return stdout.writableNeedDrain ? new Promise((resolve) => stdout.once('drain', resolve)) : undefined;
    },
    err: (text) => void stderr.write(text),
  };
}
