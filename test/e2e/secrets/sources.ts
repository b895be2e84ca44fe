// Collects the files and the command output in which the tests search for secrets.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { operate } from '../../support/e2e/fleet-command.ts';
import type { Source } from './leak-detection.ts';

/** Reads all files in a folder, recursively. */
export function readAll(folder: string): Source[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name, parentPath }) => ({ name, content: readFileSync(join(parentPath, name)) }));
}

/** Returns the output of the read-only commands, for the whole site and for these nodes. */
export async function operatorViews(stack: Stack, identities: readonly string[]): Promise<Source[]> {
  const commands = [
    'status',
    'fleet',
    'plan',
    'identity list',
    'identity pending',
    'rollout list',
    'events --earliest',
  ];
  const sources: Source[] = [];
  for (const command of [...commands, ...identities.map((identity) => `host ${identity}`)]) {
    const { out, err } = await operate(stack, [...command.split(' '), '--json', '--timeout', '1m']);
    expect(out, `${command}: ${err}`).not.toBe('');
    sources.push({ name: `slipway ${command}`, content: out + err });
  }
  return sources;
}
