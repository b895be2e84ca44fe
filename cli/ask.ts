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
