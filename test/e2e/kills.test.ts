// Kills a single provisioner at random moments, while nodes join and an operator makes changes. FC_SEED selects other
// moments.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../cli/demo/launch/ports.ts';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { projectRoot } from '../../cli/files/project-root.ts';
import { type Client, connect, SlipwayError } from '../../client/index.ts';
import type { Random } from '../../shared/async/random.ts';
import { startAnotherSwarm } from '../support/e2e/another-swarm.ts';
import { operatorEnvironment, untilConfirmed } from '../support/e2e/fleet-command.ts';
import { agentFlags, webProfile } from '../support/e2e/init-stack.ts';
import { startProcess } from '../support/e2e/site-processes.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { seeded } from '../support/mutations.ts';
import { between, seededRandom } from '../support/seeded-random.ts';
import { Receiver } from '../support/webhooks/receiver.ts';

/** Makes changes, and remembers those that the provisioner has acknowledged. */
class Operator {
  readonly #secrets: string[] = [];
  readonly #revoked: string[] = [];
  /** The acknowledged message of the pause, and that of a call in progress. It is empty if there is no pause. */
  #pauses = [''];
  #count = 0;

  /** Makes changes until the signal is aborted, after which the call in progress may fail. */
  async work(client: Client, random: Random, killed: AbortSignal): Promise<void> {
    try {
      while (!killed.aborted) {
        await this.#change(client, random());
        await sleep(random() * 30);
      }
    } catch (error) {
      if (!killed.aborted || !(error instanceof SlipwayError)) throw error;
    }
  }

  async expectChanges(client: Client): Promise<void> {
    const secrets = await Array.fromAsync(client.secrets(), ({ name }) => name);
    expect(this.#secrets.filter((name) => !secrets.includes(name))).toEqual([]);
    const tokens = await Array.fromAsync(client.tokens());
    const revoked = tokens.filter(({ revokedAt }) => revokedAt).map(({ fingerprint }) => fingerprint);
    expect(this.#revoked.filter((fingerprint) => !revoked.includes(fingerprint))).toEqual([]);
    const { pause } = await client.status();
    const message = pause?.byOperator ? pause.message : '';
    expect(this.#pauses).toContain(message);
    this.#pauses = [message];
  }

  async resume(client: Client): Promise<void> {
    await client.resume();
    this.#pauses = [''];
  }

  async #change(client: Client, choice: number): Promise<void> {
    const name = `change_${++this.#count}`;
    const isPaused = this.#pauses[0] !== '';
    if (choice < (isPaused ? 0.5 : 0.2)) {
      this.#pauses.push(isPaused ? '' : name);
      await (isPaused ? client.resume() : client.pause(name));
      this.#pauses.shift();
    } else if (choice < 0.7) {
      await client.setSecret(name, `the value of ${name}`);
      this.#secrets.push(name);
    } else {
      const fingerprint = (await client.issueToken()).summary?.fingerprint ?? '';
      await client.revokeTokens([fingerprint]);
      this.#revoked.push(fingerprint);
    }
  }
}

/** Starts the provisioner, and checks that its site counts as neither damaged nor restored. */
async function startHealthy(stack: Stack) {
  const began = performance.now();
  await stack.start('provisioner');
  const startMs = performance.now() - began;
  // A new client has no reconnection backoff to wait for.
  const client = connect({ ...stack.operatorConnection, env: {}, timeoutMs: 60_000, onWarning: () => {} });
  onTestFinished(() => client.close());
  const { siteProblems, nodeKeys, log, provisioner } = await client.status();
  const kinds = ['STORE_DAMAGED', 'ENROLMENT_CLOSED'];
  expect(siteProblems?.problems.filter(({ kind }) => kinds.includes(kind))).toEqual([]);
  expect(nodeKeys?.enrolmentClosed).toBe(false);
  return { client, startMs, logId: log?.logId, lastAtStart: log?.last ?? 0, instance: provisioner };
}

type Serving = Awaited<ReturnType<typeof startHealthy>>;

/** Returns the reasons of the gaps after a process's last event, or after its start if it has written none. */
async function gapsAfter(client: Client, { instance, lastAtStart }: Serving): Promise<string[]> {
  const reasons: string[] = [];
  for await (const item of client.listEvents({ newestFirst: true })) {
    if (item.position.sequence <= lastAtStart) break;
    if (item.type === 'GAP') reasons.push(item.reason);
    else if (item.provisioner === instance) break;
  }
  return reasons;
}

/** Waits until the webhook has the whole log in order. Gaps are compared by number, because a listing merges adjacent ones. */
async function expectDelivered(client: Client, receiver: Receiver): Promise<void> {
  const missing = (first: number, last: number) =>
    Array.from({ length: last - first + 1 }, (_, index) => `gap ${first + index}`);
  const logged = (await Array.fromAsync(client.listEvents())).flatMap((item) =>
    item.type === 'GAP' ? missing(item.first, item.last) : [String(item.sequence)],
  );
  const delivered = () =>
    [...receiver.stored.values()].flatMap(({ data: { gap, sequence } }) =>
      gap ? missing(Number(gap.first), Number(gap.last)) : [sequence],
    );
  await expect.poll(() => delivered().slice(0, logged.length)).toEqual(logged);
}

/** Starts examples/inventory, and returns a function that checks its copy against the site's records. */
async function startInventory(stack: Stack): Promise<(client: Client) => Promise<boolean>> {
  const { http } = await freePorts(['http']);
  const inventory = startProcess(process.execPath, [join(projectRoot(), 'examples/inventory/main.mjs')], {
    cwd: stack.directory,
    env: { ...operatorEnvironment(stack), INVENTORY_PORT: String(http) },
  });
  await expect.poll(inventory.output).toContain('loaded a snapshot');
  return async (client) => {
    const records = await Array.fromAsync(client.nodes(), (record) => {
      const { identity, state, reason, profile = '', address, version, labels, certificates } = record;
      return { identity, state, reason, profile, address, version, labels, certificates };
    });
    const response = await fetch(`http://127.0.0.1:${http}/nodes`);
    expect(await response.json()).toEqual(JSON.parse(JSON.stringify(records)));
    return true;
  };
}

async function survive(kills: number): Promise<void> {
  const random = seededRandom(seeded.seed);
  const nodes = kills * 8;
  const receiver = await Receiver.start();
  const stack = await prepareStack({
    nodes,
    credentials: { grantsAdmin: true },
    // Only a site that publishes its profiles, as a production site does, stores secrets.
    provisioner: {
      publish: true,
      profiles: undefined,
      webhooks: [receiver.settings('cmdb', { batch: 100 })],
    },
  });
  await stack.start('discovery');
  let serving = await startHealthy(stack);
  const { logId } = serving;
  await serving.client.apply({ 'profiles.yaml': JSON.stringify({ profiles: [webProfile] }) });
  const expectInventory = await startInventory(stack);
  // The nodes join until about the last kill, however busy the machine is.
  const joinMs = Math.round(kills * (serving.startMs + 1_000));
  const flags = [
    ...agentFlags(),
    '--jwt-file',
    stack.trust?.provisioningToken ?? '',
    '--start-within',
    `${joinMs}ms`,
  ];
  await startAnotherSwarm(stack, { name: 'node', nodes, flags });
  const operator = new Operator();

  /** Starts the provisioner again, and returns the gaps that the log has gained. */
  async function startAgain(): Promise<string[]> {
    const previous = serving;
    previous.client.close();
    serving = await startHealthy(stack);
    expect(serving.logId).toBe(logId);
    await operator.expectChanges(serving.client);
    return gapsAfter(serving.client, previous);
  }

  for (let kill = 1; kill <= kills; kill++) {
    const killed = new AbortController();
    const killing = sleep(between(random, 100, 1_500)).then(() => {
      killed.abort();
      return stack.end('provisioner', 'SIGKILL');
    });
    await Promise.all([
      killing,
      operator.work(serving.client, seededRandom(random() * 2 ** 32), killed.signal),
    ]);
    const killsStart = kill % 2 === 1;
    if (killsStart) {
      await stack.start('provisioner', { untilReady: false });
      // The first part of a start only loads the program.
      await sleep(between(random, 0.3, 1) * serving.startMs);
      expect(await stack.end('provisioner', 'SIGKILL')).toMatchObject({ signal: 'SIGKILL' });
    }
    // The start that was killed has a gap of its own if it had opened the store.
    const allowed = [['WRITE_FAILED'], ...(killsStart ? [['WRITE_FAILED', 'WRITE_FAILED']] : [])];
    expect(allowed, `the gaps after kill ${kill}`).toContainEqual(await startAgain());
  }

  await operator.resume(serving.client);
  await untilConfirmed(stack, nodes);
  await expect.poll(() => expectInventory(serving.client)).toBe(true);

  expect(await stack.end('provisioner')).toMatchObject({ code: 0 });
  expect(await startAgain()).toEqual([]);
  await expectDelivered(serving.client, receiver);
  await expect.poll(() => expectInventory(serving.client)).toBe(true);
}

test(
  'kills lose no acknowledged change, leave gaps, and count as neither damage nor a restore',
  {
    timeout: 360_000,
  },
  () => survive(3),
);

test('the same holds for 50 kills', { tags: 'extended', timeout: 1_800_000 }, () => survive(50));
