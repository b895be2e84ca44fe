// Formats the paragraphs and commands that `slipway init` prints. Only a single word, such as a path, can be wider than a line.

import { joinWords } from '../../../shared/process/shell-words.js';
import { printable } from '../../../shared/telemetry/printable.js';
import { wrap } from '../../presentation/text/wrap.js';

export const lineWidth = 80;
const continuation = ' \\';

/** Returns the wrapped lines of a text. */
export function prose(text: string): string {
  return wrap(printable(text), lineWidth).join('\n');
}

/** Returns an indented command for a shell, with a backslash at the end of each line that continues. */
export function command(...words: string[]): string {
  const lines: string[] = [];
  let line = ' ';
  for (const word of words.map((each) => joinWords([each]))) {
    if (line.trim() !== '' && `${line} ${word}${continuation}`.length > lineWidth) {
      lines.push(line + continuation);
      line = '   ';
    }
    line += ` ${word}`;
  }
  return [...lines, line].join('\n');
}

/** Returns a text, followed by the commands that it introduces. */
export function step(text: string, ...commands: string[]): string {
  return `${prose(text)}\n\n${commands.join('\n')}`;
}
