// Creates a stack of real processes in a temporary folder for one test, and builds helper command lines.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import type { StackOptions } from '../../../cli/demo/launch/configuration.ts';
import { Stack } from '../../../cli/demo/launch/stack.ts';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { generousTimeouts, type InitStackOptions, prepareInitStack } from './init-stack.ts';

/** @returns the command line of a helper in test/e2e/helpers */
export function testHelper(name: string): string {
  return quoteWord(join(projectRoot(), 'test/e2e/helpers', name));
}

/**
 * Returns the command line of a helper in examples/helpers.
 *
 * @param env variables to add to the environment that the helper inherits from the provisioner
 */
export function exampleHelper(name: string, env: Readonly<Record<string, string>> = {}): string {
  const settings = Object.entries(env).map(([key, value]) => quoteWord(`${key}=${value}`));
  return ['env', ...settings, quoteWord(join(projectRoot(), 'examples/helpers', name))].join(' ');
}

/** Prepares a stack with the settings of `slipway init`. */
export function prepareStack(options: Omit<InitStackOptions, 'directory'>): Promise<Stack> {
  return forThisTest((directory) => prepareInitStack({ directory, ...options }));
}

/** Starts discovery and the provisioner once for the enclosing file or suite. Call the result inside a test. */
export function sharedStack(options: Omit<InitStackOptions, 'directory'>): () => Stack {
  let directory: string;
  let stack: Stack;
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'slipway-e2e-'));
    stack = await prepareInitStack({ directory, ...options });
    await stack.start('discovery');
    await stack.start('provisioner');
  });
  afterAll(async () => {
    await stack?.endAll();
    rmSync(directory, { recursive: true, force: true });
  });
  return () => stack;
}

/** Prepares a stack with dialled nodes without node keys, and a helper. TLS is optional. */
export function prepareKeylessStack(options: Omit<StackOptions, 'directory'>): Promise<Stack> {
  const provisioner = { ...generousTimeouts, ...options.provisioner };
  return forThisTest((directory) => Stack.prepare({ directory, ...options, provisioner }));
}

/** Stops the stack's processes after the test. If the test fails, its logs and state are kept. */
async function forThisTest(prepare: (directory: string) => Promise<Stack>): Promise<Stack> {
  const directory = mkdtempSync(join(tmpdir(), 'slipway-e2e-'));
  const stack = await prepare(directory);
  onTestFinished(async ({ task }) => {
    await stack.endAll();
    if (task.result?.state === 'fail')
      process.stderr.write(`logs and state of the failed test: ${directory}\n`);
    else rmSync(directory, { recursive: true, force: true });
  });
  return stack;
}
