// Runs two provisioners with different helpers against the same nodes. This setup is unsupported, but a node
// must still never get its key from one and its token from the other.

import { X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { size } from '../../fleets/sizes.ts';
import { startAnotherProvisioner } from '../../support/e2e/another-provisioner.ts';
import { openCompactToken } from '../../support/e2e/compact-tokens.ts';
import { untilCommitted, untilConfigured } from '../../support/e2e/confirmed.ts';
import { needsOpenssl } from '../../support/e2e/credentials/openssl.ts';
import { credentialProblems } from '../../support/e2e/credentials-on-disk.ts';
import { filesOfNodes, type NodeFiles } from '../../support/e2e/node-files.ts';
import { mixedStamps, nodesOnDisk, stateProblems } from '../../support/e2e/nodes-on-disk.ts';
import { prepareKeylessStack, testHelper } from '../../support/e2e/workspace.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { DiskMonitor } from './disk-monitor.ts';
import { countRuns } from './run-counts.ts';

const helpers = ['first', 'second'] as const;
type Helper = (typeof helpers)[number];

/** The limit for both provisioners together. They can supersede each other, but neither retries immediately. */
const runLimitPerNode = 6;

/** Returns the command for a helper that stamps its replies with its name. */
const stampedBy = (helper: Helper) => `${testHelper('stamped-by.sh')} ${helper}`;

class TwoProvisioners {
  readonly stack: Stack;
  readonly #monitor: DiskMonitor;
  readonly #logs: readonly string[];

  private constructor(stack: Stack, logs: readonly string[]) {
    this.stack = stack;
    this.#monitor = new DiskMonitor(stack);
    this.#logs = logs;
  }

  /** Starts the stack, with the second provisioner before the nodes. */
  static async start(stack: Stack, settings: Readonly<Record<string, unknown>>): Promise<TwoProvisioners> {
    await stack.start('discovery');
    const first = await stack.start('provisioner');
    const second = await startAnotherProvisioner(stack, settings);
    await stack.start('mock-node', { untilReady: false });
    // The monitor needs the folder before the first node creates it.
    mkdirSync(stack.nodesDirectory, { recursive: true });
    return new TwoProvisioners(stack, [first.logFile, second.logFile]);
  }

  /** Expects all nodes to be configured within the run limit, and their disks to have been consistent throughout. */
  async expectConsistent(nodes: number, what: string): Promise<void> {
    const { stack } = this;
    await untilConfigured(stack, nodes, 90_000);
    const observed = await this.#monitor.end();
    const { outcomes, maxRunsPerNode } = countRuns(...this.#logs);
    process.stdout.write(
      `${what}: nodes by helper ${JSON.stringify(this.#byHelper())}, runs ${JSON.stringify(outcomes)}, ` +
        `at most ${maxRunsPerNode} per node; ${observed.rounds} disk scans\n`,
    );
    expect(observed.problems).toEqual([]);
    expect(observed.configured).toBeGreaterThan(0);
    const states = await nodesOnDisk(stack);
    expect(states.size).toBe(nodes);
    expect(stateProblems(states)).toEqual([]);
    expect(await mixedStamps(stack, states)).toEqual([]);
    expect(maxRunsPerNode).toBeLessThanOrEqual(runLimitPerNode);
  }

  /** Counts the nodes that each helper configured. */
  #byHelper(): Record<Helper, number> {
    const count = (helper: Helper) =>
      filesOfNodes(this.stack).filter((node) => isConfiguredBy(node, helper)).length;
    return { first: count('first'), second: count('second') };
  }
}

function isConfiguredBy(node: NodeFiles, helper: Helper): boolean {
  return stampOf(node).startsWith(`${helper}-`);
}

function stampOf(node: NodeFiles): string {
  return node.settings().stamp ?? '';
}

/** Returns the nodes whose token or CA comes from a different helper reply than their settings. */
function withForeignParts(stack: Stack): string[] {
  const foreign = filesOfNodes(stack).filter((node) => {
    const { collectives } = openCompactToken(node.read('server.jwt')).claims;
    return node.read('ca.pem') !== stampOf(node) || String(collectives) !== stampOf(node);
  });
  return foreign.map(({ identity }) => identity);
}

for (const { what, second, killed } of [
  { what: 'for one site', second: {}, killed: false },
  { what: 'for one site, with one killed and restarted', second: {}, killed: true },
  { what: 'for two sites', second: { site: 'elsewhere' }, killed: false },
]) {
  test(`two provisioners ${what}: no node gets its key from one and its token from the other`, async () => {
    const nodes = Math.ceil(size('FLEET_NODES', 2_000) / 10);
    const stack = await prepareKeylessStack({
      nodes,
      tls: 'required',
      helper: stampedBy('first'),
      discovery: { interval: '2s' },
      // One process simulates all nodes. On a slow machine, it cannot complete 2 × 64 TLS handshakes in time.
      provisioner: { interval: '2s', identify_timeout: '10s', workers: 16 },
    });
    const two = await TwoProvisioners.start(stack, { helper: stampedBy('second'), ...second });
    if (killed) {
      await untilCommitted(stack, nodes / 4);
      await stack.end('provisioner', 'SIGKILL');
      await stack.start('provisioner');
    }
    await two.expectConsistent(nodes, what);
    expect(credentialProblems(stack)).toEqual([]);
    expect(withForeignParts(stack)).toEqual([]);
  });
}

test('two provisioners with a CA each: no node gets its key from one and its certificate from the other', async (context) => {
  needsOpenssl(context);
  /** Few nodes, because each needs an RSA key, which is slow to generate. */
  const nodes = 16;
  const folder = temporaryDirectory();
  const caOf = (helper: Helper) => join(folder, helper);
  const signedBy = (helper: Helper) =>
    `env ${quoteWord(`X509_CA_DIR=${caOf(helper)}`)} ${testHelper('stamped-x509.sh')} ${helper}`;
  const stack = await prepareKeylessStack({
    nodes,
    tls: 'required',
    features: { pki: true },
    helper: signedBy('first'),
    discovery: { interval: '2s' },
    provisioner: { interval: '2s', identify_timeout: '20s', helper_timeout: '30s', rpc_timeout: '30s' },
  });
  const two = await TwoProvisioners.start(stack, { helper: signedBy('second') });
  await two.expectConsistent(nodes, 'with a CA each');
  for (const node of filesOfNodes(stack)) {
    const helper = helpers.find((each) => isConfiguredBy(node, each));
    if (helper === undefined) throw new Error(`${node.identity} has the stamp of neither helper`);
    const authority = new X509Certificate(readFileSync(join(caOf(helper), 'ca-with-key.pem')));
    const certificate = new X509Certificate(node.read('ssl/certificate.pem'));
    expect([node.identity, certificate.verify(authority.publicKey)]).toEqual([node.identity, true]);
    expect(new X509Certificate(node.read('ssl/ca.pem')).fingerprint256).toBe(authority.fingerprint256);
  }
});
