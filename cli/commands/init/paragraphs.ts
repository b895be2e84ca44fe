// Formats the paragraphs and commands that `slipway init` prints. Only a path can make a line wider than the limit.

import { joinWords } from '../../../shared/process/shell-words.ts';
import { printable } from '../../../shared/telemetry/printable.ts';
import { wrap } from '../../presentation/text/wrap.ts';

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
  for (const word of withFlagsJoined(words)) {
    if (line.trim() !== '' && `${line} ${word}${continuation}`.length > lineWidth) {
      lines.push(line + continuation);
      line = '   ';
    }
    line += ` ${word}`;
  }
  return [...lines, line].join('\n');
}

/** Quotes the words, and keeps each flag on one line with its value. */
function withFlagsJoined(words: readonly string[]): string[] {
  const groups: string[][] = [];
  for (const [index, word] of words.entries()) {
    const isValue = words[index - 1]?.startsWith('-') && !word.startsWith('-');
    if (isValue) groups.at(-1)?.push(word);
    else groups.push([word]);
  }
  return groups.map((group) => joinWords(group));
}

/** Returns a text, followed by the commands that it introduces. */
export function step(text: string, ...commands: string[]): string {
  return `${prose(text)}\n\n${commands.join('\n')}`;
}
