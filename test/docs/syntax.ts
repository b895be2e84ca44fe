// Finds calls in the product's source, for facts that the code states only at the place where it uses them.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ESTree, parseSync, Visitor } from 'vite';
import { projectRoot } from '../../cli/files/project-root.ts';

export interface SourceFile {
  /** Relative to the project root. */
  readonly path: string;
  readonly text: string;
}

export interface Call {
  readonly path: string;
  /** The name of the function, method or class. */
  readonly callee: string;
  readonly args: readonly ESTree.Argument[];
}

/** Returns the TypeScript files below the folders, without their tests. */
export function sourceFiles(...folders: readonly string[]): SourceFile[] {
  return folders
    .flatMap((folder) =>
      readdirSync(join(projectRoot(), folder), { recursive: true, encoding: 'utf8' })
        .sort()
        .map((name) => join(folder, name)),
    )
    .filter((path) => path.endsWith('.ts') && !path.endsWith('.test.ts'))
    .map((path) => ({ path, text: readFileSync(join(projectRoot(), path), 'utf8') }));
}

/** Returns the calls of the functions, methods and constructors with these names. */
export function callsOf(callees: readonly string[], files: readonly SourceFile[]): Call[] {
  const calls: Call[] = [];
  for (const { path, text } of files) {
    if (!callees.some((name) => text.includes(name))) continue;
    const collect = (call: ESTree.CallExpression | ESTree.NewExpression) => {
      const callee = nameOf(call.callee);
      if (callee !== undefined && callees.includes(callee))
        calls.push({ path, callee, args: call.arguments });
    };
    new Visitor({ CallExpression: collect, NewExpression: collect }).visit(parseSync(path, text).program);
  }
  return calls;
}

/** Returns `b` for both `b` and `a.b`, and undefined for any other expression. */
export function nameOf(node: ESTree.Node | undefined): string | undefined {
  if (node?.type === 'MemberExpression') return node.computed ? undefined : nameOf(node.property);
  return node?.type === 'Identifier' ? node.name : undefined;
}

/** Returns undefined unless the node is a string literal. */
export function stringOf(node: ESTree.Node | undefined): string | undefined {
  return node?.type === 'Literal' && typeof node.value === 'string' ? node.value : undefined;
}

/** Returns the named properties of an object literal, and none for any other expression. */
export function propertiesOf(node: ESTree.Node | undefined): Map<string, ESTree.Node> {
  const properties = new Map<string, ESTree.Node>();
  for (const property of node?.type === 'ObjectExpression' ? node.properties : []) {
    if (property.type !== 'Property') continue;
    const name = nameOf(property.key);
    if (name !== undefined) properties.set(name, property.value);
  }
  return properties;
}
