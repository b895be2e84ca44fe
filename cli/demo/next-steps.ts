// Suggests what to try after the demo, with commands and paths that work where it was started.

import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { isWithin } from '../../shared/model/file-rules.ts';
import { joinWords } from '../../shared/process/shell-words.ts';

/** The command line that starts the demo, up to its flags. */
export type DemoCommand = 'slipway demo' | 'npm run demo --';

/**
 * @param root the checkout or the installed package. A container image has neither the example site nor the manual.
 * @param cwd the directory in which the suggested commands will run
 */
export function nextStepLines(command: DemoCommand, root: string, cwd: string): string[] {
  const find = (name: string) => {
    const path = join(root, name);
    if (!existsSync(path)) return undefined;
    return joinWords([isWithin(path, cwd) ? relative(cwd, path) : path]);
  };
  const site = find('examples/site');
  const tutorial = find('docs/tutorial.md') ?? 'docs/tutorial.md in the Slipway package';
  return [
    'try next:',
    `  watch a fleet in the dashboard  ${command} --ui`,
    ...(site === undefined ? [] : [`  rehearse the example site       ${command} --profiles ${site}`]),
    `  provision a real server         read ${tutorial}`,
  ];
}
