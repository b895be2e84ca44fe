// Asks the user a question on the terminal.

import { createInterface } from 'node:readline';

/** Returns the next line of input, or an empty string if the input ends first. */
export async function ask(
  question: string,
  { stdin, stderr }: Pick<NodeJS.Process, 'stdin' | 'stderr'>,
): Promise<string> {
  stderr.write(question);
  const lines = createInterface({ input: stdin });
  const { value = '' } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return value;
}

/** Returns everything up to Ctrl-D without echoing it. Stopping at the first line would pass the rest of a paste to the shell. */
export async function askHidden(
  question: string,
  { stdin, stderr }: Pick<NodeJS.Process, 'stdin' | 'stderr'>,
): Promise<string> {
  // Without an output, readline turns the terminal's echo off and prints nothing itself.
  const input = createInterface({ input: stdin, terminal: true, historySize: 0 });
  // In raw mode, Ctrl-C is only a key.
  input.on('SIGINT', () => {
    stdin.setRawMode(false);
    process.kill(process.pid, 'SIGINT');
  });
  stderr.write(question);
  const lines: string[] = [];
  for await (const line of input) lines.push(line);
  return lines.join('\n');
}
