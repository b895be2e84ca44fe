// Checks the direction of imports between folders. Type-only and dynamic imports count like any other.

import { posix } from 'node:path';

/** An import of one file by another. Both paths are relative to the project root. */
interface Import {
  readonly from: string;
  readonly to: string;
}

/**
 * Returns one message for each import that crosses a boundary and for each cycle between folders.
 *
 * @param sources the text of each file, by its path relative to the project root
 */
export function findImportProblems(sources: ReadonlyMap<string, string>): string[] {
  const imports = [...sources].flatMap(([path, text]) => parseImports(path, text));
  return [
    ...imports.flatMap((each) => checkBoundary(each) ?? checkServiceEntry(each) ?? checkCommand(each) ?? []),
    ...findFolderCycles(imports.filter(({ from }) => !isTest(from))),
  ];
}

function isTest(path: string): boolean {
  return path.endsWith('.test.ts');
}

function parseImports(from: string, text: string): Import[] {
  return [...text.matchAll(/\b(?:from|import)[\s(]+'(\.[^']*)'/g)].map(([, specifier = '']) => ({
    from,
    to: posix.join(posix.dirname(from), specifier),
  }));
}

/** The folders that each top-level folder may import, besides itself and shared/. Each service counts as one. */
const dependencies: Readonly<Record<string, readonly string[]>> = {
  'cli/': ['client/', 'services/'],
  'packaging/': ['cli/', 'services/'],
};

/** Keeps each top-level folder to its {@link dependencies}. Tests may also use test/support/. */
function checkBoundary({ from, to }: Import): string | undefined {
  const owner = /^(?:services\/)?[^/]+\//.exec(from)?.[0] ?? '';
  const allowed = [...new Set([owner, 'shared/']), ...(dependencies[owner] ?? [])];
  if (isTest(from)) allowed.push('test/support/');
  if (allowed.some((folder) => to.startsWith(folder))) return undefined;
  return `${from} imports ${to}, but may import only from ${allowed.join(', ')}`;
}

/** The parts of a service that code outside it may import. */
const serviceEntries = ['config.ts', 'program.ts', 'offline/'];

function checkServiceEntry({ from, to }: Import): string | undefined {
  const service = /^services\/[^/]+\//.exec(to)?.[0];
  if (service === undefined || from.startsWith(service)) return undefined;
  if (serviceEntries.some((entry) => to.startsWith(service + entry))) return undefined;
  return `${from} imports ${to}, but may import only ${serviceEntries.join(', ')} of a service`;
}

/** The files that load the commands. */
const dispatchers = ['cli/main.ts', 'cli/slipway.ts', 'cli/command-table.ts'];

/** A command's folder is private, so neither another command nor a library may import it. */
function checkCommand({ from, to }: Import): string | undefined {
  const command = /^cli\/commands\/[^/]+\/?/.exec(to)?.[0];
  if (command === undefined || from.startsWith(command) || dispatchers.includes(from)) return undefined;
  return `${from} imports ${to}, which belongs to a command; move the shared code out of cli/commands/`;
}

/** For each file or folder, the siblings that it imports, each with one import as an example. */
type SiblingGraph = Map<string, Map<string, Import>>;

/** Finds cycles between siblings that include at least one folder. Biome checks cycles between files. */
function findFolderCycles(imports: readonly Import[]): string[] {
  const graph: SiblingGraph = new Map();
  for (const example of imports) {
    const from = branchOf(example.from, example.to);
    const to = branchOf(example.to, example.from);
    graph.set(from, (graph.get(from) ?? new Map<string, Import>()).set(to, example));
  }
  const problems: string[] = [];
  for (const folder of [...graph.keys()].filter((name) => name.endsWith('/'))) {
    const cycle = shortestCycle(graph, folder);
    if (cycle === undefined) continue;
    const lines = cycle.map(({ from, to }) => `  ${from} imports ${to}`);
    problems.push([`${folder} is part of an import cycle:`, ...lines].join('\n'));
    // Removing the folder prevents a second report of the same cycle.
    graph.delete(folder);
  }
  return problems;
}

/** Returns `path` up to its first segment that differs from `other`. A folder keeps its trailing slash. */
function branchOf(path: string, other: string): string {
  const segments = path.split(/(?<=\/)/);
  const otherSegments = other.split(/(?<=\/)/);
  return segments.slice(0, segments.findIndex((name, index) => name !== otherSegments[index]) + 1).join('');
}

/** Searches breadth first: iterating over a Map also visits the entries that are added on the way. */
function shortestCycle(graph: SiblingGraph, start: string): Import[] | undefined {
  const routes = new Map<string, Import[]>([[start, []]]);
  for (const [name, route] of routes) {
    for (const [next, example] of graph.get(name) ?? []) {
      if (next === start) return [...route, example];
      if (!routes.has(next)) routes.set(next, [...route, example]);
    }
  }
  return undefined;
}
