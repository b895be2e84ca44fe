// Reads the files of mock nodes directly from disk, without using the services' code.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Stack } from '../../../cli/demo/launch/stack.ts';

/** One node's directory. */
export class NodeFiles {
  readonly identity: string;
  readonly directory: string;

  constructor(stack: Pick<Stack, 'nodesDirectory'>, identity: string) {
    this.identity = identity;
    this.directory = join(stack.nodesDirectory, identity);
  }

  path(name: string): string {
    return join(this.directory, name);
  }

  has(name: string): boolean {
    return existsSync(this.path(name));
  }

  read(name: string): string {
    return readFileSync(this.path(name), 'utf8');
  }

  /** Returns the permissions in octal, such as `0600`. */
  mode(name: string): string {
    return `0${(statSync(this.path(name)).mode & 0o777).toString(8)}`;
  }

  /** Parses server.conf, which has one `key = value` per line. */
  settings(): Record<string, string> {
    const lines = this.read('server.conf').trimEnd().split('\n');
    return Object.fromEntries(lines.map((line) => line.split(/ = (.*)/).slice(0, 2)));
  }
}

/** Returns every node that has a folder, sorted by identity. */
export function filesOfNodes(stack: Pick<Stack, 'nodesDirectory'>): NodeFiles[] {
  return readdirSync(stack.nodesDirectory)
    .sort()
    .map((identity) => new NodeFiles(stack, identity));
}
