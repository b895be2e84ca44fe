// Converts the plain text of a command's help to Markdown.

import { wrap } from '../../cli/presentation/text/wrap.ts';

const pageWidth = 130;

/** Quoted text, a flag, a setting or a variable, or a character that Markdown would interpret. */
const special = /"([^"]+)"|(?<=\s)'([^'\s]+)'|(--[a-z][a-z0-9-]*|\$?\b\w+_[\w./=]*\w)|[*<[]/g;

export function inlineMarkdown(text: string): string {
  return text.replaceAll(special, (match, doubleQuoted?: string, singleQuoted?: string, name?: string) => {
    const code = doubleQuoted ?? singleQuoted ?? name;
    return code === undefined ? `\\${match}` : `\`${code}\``;
  });
}

/** Rewraps the paragraphs, and turns indented lines into code blocks. */
export function notesMarkdown(notes: string): string {
  const blocks = notes.match(/(?:^ +\S.*\n?)+|(?:^\S.*\n?)+/gm) ?? [];
  return blocks
    .map((block) => {
      const lines = block.trimEnd().split('\n');
      if (block.startsWith(' '))
        return codeBlock(
          'sh',
          lines.map((line) => line.trimStart()),
        );
      return paragraph(inlineMarkdown(lines.join(' ')));
    })
    .join('\n\n');
}

export function paragraph(text: string): string {
  return wrap(text, pageWidth).join('\n');
}

export function codeBlock(language: string, lines: readonly string[]): string {
  return [`\`\`\`${language}`, ...lines, '```'].join('\n');
}
