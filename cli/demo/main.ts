// Entry point of `npm run demo`.

import { disableDebuggerSignal } from '../../shared/process/early-signals.ts';
import { exitOnOldNode } from '../../shared/process/node-version.ts';

disableDebuggerSignal(process);
exitOnOldNode('demo', process);
const { Command } = await import('commander');
const { exitCodes } = await import('../command-error.ts');
const { addDemoOptions, readDemoOptions } = await import('./options.ts');
const { runDemo } = await import('./run.ts');

const name = 'npm run demo --';
const demo = new Command(name)
  .helpOption('-h, --help', 'show this help')
  .showHelpAfterError('(use --help for usage)')
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? exitCodes.done : exitCodes.usage));
addDemoOptions(demo).parse();
process.exitCode = await runDemo(readDemoOptions(demo), name);
