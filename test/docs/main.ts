// npm run docs: regenerates the parts of the manual whose text is defined in the code.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../../cli/files/project-root.ts';
import { generatedPages } from './generated.ts';

for (const { path, current, expected } of await generatedPages()) {
  if (current === expected) continue;
  writeFileSync(join(projectRoot(), path), expected);
  process.stdout.write(`Updated ${path}\n`);
}
