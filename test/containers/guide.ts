// Reads commands from the README and the guides, so that tests run what users type.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.ts';

/** Returns the text of the README or of a guide. */
export function pageText(page: string): string {
  const path = page === 'README' ? 'README.md' : `docs/guides/${page}.md`;
  return readFileSync(join(projectRoot(), path), 'utf8');
}

/** Returns the page's shell block that contains the text. */
export function block(page: string, text: string): string {
  const found = blocksIn(pageText(page), 'sh').find((code) => code.includes(text));
  return found ?? expect.fail(`${page} has no block with ${text}`);
}

/** Returns the blocks of one language between a heading and the next one. */
export function blocksUnder(page: string, heading: string, language = 'sh'): string[] {
  const section = pageText(page)
    .split(/^##+ /m)
    .find((text) => text.startsWith(`${heading}\n`));
  const blocks = blocksIn(section ?? '', language);
  return blocks.length > 0 ? blocks : expect.fail(`${page} has no ${language} block under "${heading}"`);
}

function blocksIn(text: string, language: string): string[] {
  const fenced = new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms');
  return [...text.matchAll(fenced)].map(([, code = '']) => code);
}

/** The commands run without a terminal, so --yes stands for the reader's answer. */
export function agreeing(commands: string): string {
  return commands.replace('identity open', 'identity open --yes');
}
