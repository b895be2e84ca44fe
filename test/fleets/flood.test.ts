// Floods discovery with reports that lack a valid token. All must be rejected without affecting real nodes.

import { randomBytes, randomUUID } from 'node:crypto';
import { setInterval as every } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { openCompactToken } from '../support/e2e/compact-tokens.ts';
import { untilConfirmed } from '../support/e2e/confirmed.ts';
import { linesOf } from '../support/e2e/json-log.ts';
import { nodesOnDisk, stateProblems } from '../support/e2e/nodes-on-disk.ts';
import { encode, RefusedCall } from '../support/e2e/raw-grpc.ts';
import {
  DiscoveryObserver,
  fleetToken,
  newSigner,
  registryAt,
  reportBytes,
  signEnvelope,
} from '../support/e2e/raw-reports.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { SiteKeys } from '../support/site-keys.ts';

const nodes = 100;
/** The flood lasts ten seconds if the machine keeps up. */
const perSecond = 500;
const total = 5_000;
const everyMs = 20;

test('provisions 100 nodes while rejecting 500 reports per second that lack a valid token', async () => {
  const stack = await prepareStack({
    nodes,
    discovery: { interval: '2s' },
    provisioner: { interval: '2s' },
  });
  await stack.start('discovery');
  await stack.start('provisioner');
  const flooded = flood(stack);
  await stack.start('mock-node');
  await untilConfirmed(stack, nodes, 90_000);
  // Two reports in five use a real node's name. Once it is bound, they are refused before their token is checked.
  const {
    TOKEN_INVALID: invalid = 0,
    KEY_MISMATCH: mismatched = 0,
    ...others
  } = Object.fromEntries(await flooded);
  expect([invalid + mismatched, others]).toEqual([total, {}]);
  expect(mismatched).toBeLessThanOrEqual((total * 2) / 5);

  const states = await nodesOnDisk(stack);
  expect(stateProblems(states)).toEqual([]);
  expect([...states.values()].filter(({ configurations }) => configurations !== 1)).toEqual([]);
  const samples = await stack.metrics('discovery');
  const refused = (reason: string) => samples?.sum('slipway_discovery_reports_refused_total', { reason });
  expect([refused('TOKEN_INVALID'), refused('KEY_MISMATCH')]).toEqual([invalid, mismatched]);
  const observer = new DiscoveryObserver(stack);
  expect([...(await observer.nodes()).keys()].filter((name) => name.startsWith('stranger'))).toEqual([]);
  // The rejections are summarised instead of being logged 5,000 times.
  const warnings = linesOf(stack.logFile('discovery')).filter(({ event }) => event === 'reports_refused');
  expect(warnings).toContainEqual(
    expect.objectContaining({ level: 'warn', reason: 'TOKEN_INVALID', from: ['127.0.0.1'] }),
  );
  expect(warnings.length).toBeLessThan(5);
});

/** The number of reports with each outcome. */
type OutcomeCounts = Promise<Map<string, number>>;

/** Sends prebuilt reports at a fixed rate, and resolves when all have been answered. */
async function flood(stack: Stack): OutcomeCounts {
  const path = '/slipway.discovery.v1.NodeRegistryService/Report';
  const address = `127.0.0.1:${stack.ports.nodes}`;
  const registries = Array.from({ length: 4 }, () => registryAt(stack, address));
  const signer = await newSigner();
  const tokens = await badTokens(fleetToken(stack));
  const reports = tokens.map((token, index) => {
    const identity = index % 2 === 0 ? `stranger-${index}.example.net` : `node-0000${index}.swarm.local`;
    const reporter = { identity, port: 7430, bootId: randomUUID(), signer, token };
    const envelope = signEnvelope(reportBytes(reporter, 'STARTUP'), signer);
    const request = encode('slipway.discovery.v1.ReportRequest', { ...envelope });
    return { request, metadata: token === undefined ? {} : { authorization: `Bearer ${token}` } };
  });
  const outcomes: Promise<string>[] = [];
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const began = performance.now();
  for await (const _ of ticks(stop.signal)) {
    const due = Math.min(((performance.now() - began) / 1000) * perSecond, total);
    while (outcomes.length < due) {
      const registry = registries[outcomes.length % registries.length];
      const report = reports[outcomes.length % reports.length];
      if (registry === undefined || report === undefined) throw new Error('no client or report was prepared');
      outcomes.push(registry.send(path, report.request, report.metadata).then(() => 'accepted', reasonOf));
    }
    if (outcomes.length >= total) break;
  }
  const counts = new Map<string, number>();
  for (const outcome of await Promise.all(outcomes)) counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  return counts;
}

/** Yields at a fixed interval until the signal aborts. */
async function* ticks(signal: AbortSignal): AsyncGenerator<void> {
  try {
    yield* every(everyMs, undefined, { signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

function reasonOf(error: unknown): string {
  return error instanceof RefusedCall ? error.reason || error.message : String(error);
}

async function badTokens(good: string): Promise<(string | undefined)[]> {
  const { claims, signature } = openCompactToken(good);
  const now = Math.floor(Date.now() / 1000);
  const part = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const [header, payload] = good.split('.');
  return [
    undefined,
    randomBytes(600).toString('base64url'),
    await new SiteKeys().token(now),
    `${part({ alg: 'none', typ: 'JWT' })}.${payload}.`,
    `${header}.${part({ ...claims, cht: 'another secret' })}.${signature.toString('base64url')}`,
  ];
}
