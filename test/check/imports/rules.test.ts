import { describe, expect, it } from 'vitest';
import { findImportProblems } from './rules.ts';

function problemsIn(sources: Record<string, string>): string[] {
  return findImportProblems(new Map(Object.entries(sources)));
}

function importing(module: string): string {
  return `import { x } from '${module}.ts';`;
}

describe('folder cycles', () => {
  it.each([
    ['an import', importing('../a/other')],
    ['a type-only import', "import type {\n  X,\n} from '../a/other.ts';"],
    ['a re-export', "export { x } from '../a/other.ts';"],
    ['a side-effect import', "import '../a/other.ts';"],
    ['a dynamic import', "await import('../a/other.ts');"],
  ])('reports a cycle once if %s closes it', (_, statement) => {
    expect(problemsIn({ 'shared/a/x.ts': importing('../b/other'), 'shared/b/x.ts': statement })).toEqual([
      'shared/a/ is part of an import cycle:\n' +
        '  shared/a/x.ts imports shared/b/other.ts\n' +
        '  shared/b/x.ts imports shared/a/other.ts',
    ]);
  });

  it('finds a cycle through a third folder and through subfolders', () => {
    const problems = problemsIn({
      'services/s/a/deep/x.ts': importing('../../b/y'),
      'services/s/b/x.ts': importing('../c/deep/y'),
      'services/s/c/x.ts': importing('../a/y'),
    });
    expect(problems).toEqual([expect.stringContaining('services/s/a/ is part of an import cycle')]);
  });

  it('finds a cycle between a folder and a file beside it', () => {
    expect(problemsIn({ 'cli/a/x.ts': importing('../b'), 'cli/b.ts': importing('./a/y') })).toHaveLength(1);
  });

  it('accepts a subfolder that imports one file of its parent and is imported by another', () => {
    const problems = problemsIn({
      'shared/run/sequence.ts': importing('./steps/first'),
      'shared/run/steps/first.ts': importing('../context'),
    });
    expect(problems).toEqual([]);
  });

  it('ignores the imports of tests', () => {
    const sources = { 'shared/a/x.ts': importing('../b/x'), 'shared/b/x.test.ts': importing('../a/x') };
    expect(problemsIn(sources)).toEqual([]);
  });
});

describe('boundaries', () => {
  it.each([
    ['services/s/a/x.ts', '../b/x'],
    ['services/s/a/x.ts', '../../../shared/x'],
    ['services/s/x.test.ts', '../../test/support/x'],
    ['shared/x.test.ts', '../test/support/x'],
    ['cli/x.ts', '../services/s/config'],
    ['cli/x.ts', '../services/s/program'],
    ['cli/x.ts', '../services/s/offline/x'],
    ['cli/x.ts', '../client/x'],
    ['cli/commands/a/x.ts', './y'],
    ['cli/commands/a/x.ts', '../../site/x'],
    ['cli/command-table.ts', './commands/a/x'],
  ])('allows %s to import %s', (path, module) => {
    expect(problemsIn({ [path]: importing(module) })).toEqual([]);
  });

  it.each([
    ['services/s/x.ts', '../s2/x'],
    ['services/s/a/b/c/x.ts', '../../../../../cli/x'],
    ['services/s/x.ts', '../../test/support/x'],
    ['services/s/x.test.ts', '../../test/e2e/x'],
    ['services/s/x.test.ts', '../s2/x'],
    ['shared/a/x.ts', '../../services/s/x'],
    ['services/s/x.ts', '../s2/offline/x'],
    ['cli/x.ts', '../services/s/x'],
    ['cli/x.ts', '../services/s/store/config'],
    ['cli/x.test.ts', '../services/s/x'],
    ['cli/x.ts', '../test/support/x'],
    ['packaging/x.ts', '../services/s/x'],
    ['client/x.ts', '../cli/x'],
    ['client/x.ts', '../services/s/config'],
  ])('forbids %s to import %s', (path, module) => {
    expect(problemsIn({ [path]: importing(module) })).toEqual([expect.stringContaining('may import only')]);
  });

  it.each([
    ['cli/commands/ca/x.ts', '../certs/x'],
    ['cli/commands/cab/x.ts', '../ca/x'],
    ['cli/site/x.ts', '../commands/a/x'],
    ['cli/confirm.ts', './commands/a/x'],
  ])('forbids %s to import the command %s', (path, module) => {
    expect(problemsIn({ [path]: importing(module) })).toEqual([
      expect.stringContaining('belongs to a command'),
    ]);
  });
});
