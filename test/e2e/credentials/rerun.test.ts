// Tests that a node's token always matches its key, even while the node is being provisioned again.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { openCompactToken, publicKeyOf } from '../../support/e2e/compact-tokens.ts';
import { untilCommitted, untilConfigured, untilConfirmed } from '../../support/e2e/confirmed.ts';
import {
  credentialProblems,
  credentialsOf,
  type NodeCredentials,
} from '../../support/e2e/credentials-on-disk.ts';
import { filesOfNodes, type NodeFiles } from '../../support/e2e/node-files.ts';
import { nodesOnDisk, stateProblems } from '../../support/e2e/nodes-on-disk.ts';
import { prepareKeylessStack, testHelper } from '../../support/e2e/workspace.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { reprovision } from './reprovision.ts';

const nodes = 24;

function prepare(helper: string, interval: string): Promise<Stack> {
  return prepareKeylessStack({
    nodes,
    tls: 'required',
    helper,
    discovery: { interval },
    provisioner: { interval, identify_timeout: '10s', helper_timeout: '30s' },
  });
}

/** Polls every node's seed and token while they change. */
class PairWatch {
  readonly #mismatches = new Set<string>();
  readonly #publicKeys = new Map<string, string>();
  readonly #watching: Promise<unknown>;
  #pairs = 0;
  #stopped = false;

  constructor(stack: Stack) {
    const poll = () => {
      for (const node of filesOfNodes(stack)) this.#check(node);
      return this.#stopped;
    };
    this.#watching = until(poll, { what: 'polling stops', timeoutMs: 600_000, everyMs: 10 });
    this.#watching.catch(() => {});
  }

  /** Stops polling and returns the nodes whose token did not match their key at some point. */
  async end(): Promise<string[]> {
    this.#stopped = true;
    await this.#watching;
    expect(this.#pairs).toBeGreaterThan(0);
    return [...this.#mismatches];
  }

  #check(node: NodeFiles): void {
    const seed = textOf(node, 'server.seed');
    const token = textOf(node, 'server.jwt');
    // Seeds never repeat, so if the seed is unchanged, it was also current when the token was read.
    if (seed === undefined || token === undefined || textOf(node, 'server.seed') !== seed) return;
    this.#pairs++;
    const known = this.#publicKeys.get(seed) ?? publicKeyOf(seed);
    this.#publicKeys.set(seed, known);
    if (openCompactToken(token).claims.public_key !== known) this.#mismatches.add(node.identity);
  }
}

function textOf(node: NodeFiles, name: string): string | undefined {
  try {
    return node.read(name);
  } catch {
    return undefined;
  }
}

/** Checks that every node has a consistent state and unique credentials, and returns the credentials. */
async function validCredentials(stack: Stack): Promise<NodeCredentials[]> {
  expect(stateProblems(await nodesOnDisk(stack))).toEqual([]);
  expect(credentialProblems(stack)).toEqual([]);
  return credentialsOf(stack);
}

function expectAllNew(before: readonly NodeCredentials[], after: readonly NodeCredentials[]): void {
  for (const value of ['seed', 'jti'] as const) {
    expect(new Set([...before, ...after].map((credentials) => credentials[value])).size).toBe(2 * nodes);
  }
}

test('reprovisioned nodes get new keys and tokens that always match, even if they are killed midway', async () => {
  const stack = await prepare(testHelper('stamped.sh'), '5s');
  await stack.startAll();
  await untilConfirmed(stack, nodes, 100_000);
  const before = await validCredentials(stack);

  const watch = new PairWatch(stack);
  await Promise.all(before.map((_, index) => reprovision(stack, index)));
  await untilCommitted(stack, nodes + nodes / 4);
  await stack.end('mock-node', 'SIGKILL');
  await stack.start('mock-node');
  await untilConfigured(stack, nodes, 100_000);
  expect(await watch.end()).toEqual([]);

  expectAllNew(before, await validCredentials(stack));
});

test('a node that boots in provisioning mode with a token drops the token before it gets a new key', async () => {
  const finishFile = join(temporaryDirectory(), 'enough');
  // Each boot is sighted once.
  const stack = await prepare(`${testHelper('not-yet.sh')} ${quoteWord(finishFile)}`, '10m');
  await stack.startAll();
  await until(
    async () => {
      const states = [...(await nodesOnDisk(stack)).values()];
      return states.length === nodes && states.every(({ status }) => status === 'COMMITTED');
    },
    { what: 'every node has a configuration that leaves it in provisioning mode', timeoutMs: 100_000 },
  );
  await stack.end('provisioner');
  await stack.end('mock-node', 'SIGKILL');
  await stack.start('mock-node');
  expect(credentialProblems(stack)).toEqual([]);
  const before = credentialsOf(stack);

  writeFileSync(finishFile, '');
  const watch = new PairWatch(stack);
  await stack.start('provisioner');
  await untilConfirmed(stack, nodes, 100_000);
  expect(await watch.end()).toEqual([]);
  expectAllNew(before, await validCredentials(stack));
});
