// Runs one round of `bare`. The client, registry, swarm and, in exec mode, helper spawner are separate processes.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Stack } from '../../../../cli/demo/launch/stack.ts';
import { until } from '../../../../cli/demo/launch/until.ts';
import { createServerTokenIssuer } from '../../../../shared/trust/server-token.ts';
import { configurationOf, modeOf } from '../../fleet/helper.ts';
import { dispose, prepareStack } from '../../fleet/stack.ts';
import { startSwarm } from '../../fleet/swarm.ts';
import type { FleetOptions } from '../../options.ts';
import { Program } from '../../process/program.ts';
import { descendantsOf, UsageMeter } from '../../process/usage.ts';
import type { ClientPlan, ClientResult } from '../../programs/bare-client.ts';
import { figuresOf, roundTimeoutMs, type SideFigures } from '../side.ts';
import { sampleIdentity } from './calls.ts';

/** @param directory holds certificates and logs; removed afterwards unless `keep` is set */
export async function runBare(directory: string, fleet: FleetOptions, keep: boolean): Promise<SideFigures> {
  const stack = await prepareStack(directory, fleet);
  const client = new Program('bench/programs/bare-client.ts', [JSON.stringify(await planOf(stack, fleet))]);
  try {
    const [, registry = '', helper = ''] = (await client.line()).split(' ');
    const helpers = helper === '' ? [] : [Number(helper)];
    const swarm = await startSwarm(stack, fleet);
    const costs = new UsageMeter({
      registry: () => [Number(registry)],
      bare: () => [client.pid],
      helper: () => helpers.flatMap((pid) => [pid, ...descendantsOf(pid)]),
      swarm: () => [swarm.pid],
    });
    try {
      const done = await finished(client, fleet.nodes);
      const { firstDial: first, lastRestart, lastInService, latenciesMs } = done;
      const measured = { latenciesMs, costs: costs.now, swarm: await swarm.metrics() };
      return figuresOf(fleet.nodes, { first, lastRestart, lastInService }, measured);
    } finally {
      await swarm.kill();
    }
  } finally {
    client.kill();
    dispose(stack, keep);
  }
}

async function finished(client: Program, nodes: number): Promise<ClientResult> {
  let done: ClientResult | undefined;
  let failed: unknown;
  client.json<ClientResult>().then(
    (result) => (done = result),
    (error: unknown) => (failed = error),
  );
  const poll = () => {
    if (failed !== undefined) throw failed;
    return done;
  };
  return await until(poll, {
    what: `the bare client to provision ${nodes} nodes`,
    timeoutMs: roundTimeoutMs(nodes),
    everyMs: 100,
  });
}

async function planOf({ ports, trust }: Stack, fleet: FleetOptions): Promise<ClientPlan> {
  const { nodes, workers, tls, groups, features, helper } = fleet;
  const pathOf = (name: string) => join(trust?.certificates ?? '', name);
  return {
    nodes,
    workers,
    groups,
    registry: {
      port: ports.nodes,
      tls: tls
        ? { ca: pathOf('ca.pem'), cert: pathOf('discovery.pem'), key: pathOf('discovery-key.pem') }
        : undefined,
    },
    calls: {
      secretFile: trust?.secret,
      features,
      configurationJson: await configurationOf(helper),
      sampleToken: trust && features.ed25519 ? await sampleToken(readFileSync(trust.signingKey, 'utf8')) : '',
    },
    helper: modeOf(helper) === 'exec' ? helper : undefined,
  };
}

/** Mints one server token in the provisioner's format, as a template for all nodes. */
function sampleToken(signingKey: string): Promise<string> {
  const now = Math.floor(Date.now() / 1000);
  const claims = {
    identity: sampleIdentity,
    publicKey: '00'.repeat(32),
    ou: 'choria',
    collectives: ['mcollective', 'site'],
    expiresAt: now + 365 * 86_400,
  };
  return createServerTokenIssuer(signingKey, undefined, now).mint(claims, now);
}
