// Reads commands from the guides, so that tests run what users type.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { projectRoot } from '../../cli/files/project-root.js';

/** Returns the guide's shell block that contains the text. */
export function block(guide: string, text: string): string {
  const page = readFileSync(join(projectRoot(), `docs/guides/${guide}.md`), 'utf8');
  const found = [...page.matchAll(/^```sh\n(.*?)^```/gms)].find(([, code]) => code?.includes(text));
  return found?.[1] ?? expect.fail(`${guide} has no block with ${text}`);
}
