// Usage: report-storm.ts PLAN. Prints READY. For each input line, sends one report per node (STARTUP the first time,
// then ALIVE) and prints the elapsed seconds.

import { randomUUID } from 'node:crypto';
import { createInterface } from 'node:readline';
import { readNodeSecrets } from '../../../services/mock-node/boot/credential-files.ts';
import { Registries } from '../../../services/mock-node/boot/registries.ts';
import { identityOf, loopbackHost } from '../../../services/mock-node/swarm/names.ts';
import { newBootCertificate } from '../../../shared/agent/reports/boot-certificate.ts';
import type { Report } from '../../../shared/agent/reports/report.ts';
import { systemClock } from '../../../shared/async/clock.ts';
import { newBootId } from '../../../shared/model/identity.ts';
import { silentLogger } from '../../../shared/telemetry/logger.ts';

export interface StormPlan {
  /** host:port of discovery's node listener. */
  readonly discovery: string;
  readonly nodes: number;
  /** Base identity, into which each node's number is inserted. */
  readonly name: string;
  readonly tls: boolean;
  /** The provisioning token file, if the nodes use one. */
  readonly tokenFile: string | undefined;
}

if (process.argv.length > 2) await start(JSON.parse(process.argv[2] ?? ''));

async function start({ discovery, nodes, name, tls, tokenFile }: StormPlan): Promise<void> {
  const warn = (message: string) => void process.stderr.write(`${message}\n`);
  const registries = new Registries({
    ...{ address: discovery, tls, lingerMs: 60_000 },
    ...{ clock: systemClock, warn },
  });
  const secrets = await readNodeSecrets({ tokenFile, secretFile: undefined }, systemClock, silentLogger());
  const token = await secrets.tokenFile?.current();
  const certificate = tls ? await newBootCertificate('storm', Date.now()) : undefined;
  const registry = registries.open({
    certificate,
    token: token?.text,
    anchor: { kind: 'HASH', caSha256: token?.caSha256 ?? '' },
  });
  if (registry === undefined) throw new Error('could not create a registry client for discovery');
  const reports = Array.from({ length: nodes }, (_, index) => firstReport(name, index));

  createInterface({ input: process.stdin })
    .on('close', () => process.exit())
    .on('line', () => void round().then((seconds) => process.stdout.write(`${seconds}\n`)));
  process.stdout.write('READY\n');

  async function round(): Promise<number> {
    const began = performance.now();
    // Use a fixed number of senders. One pending promise per node would slow down the load generator.
    let next = 0;
    const sender = async () => {
      const forever = new AbortController();
      for (let index = next++; index < nodes; index = next++) {
        const report = reports[index];
        if (report === undefined) return;
        await registry?.report({ ...report, time: Date.now() }, forever.signal);
        reports[index] = { ...report, type: 'ALIVE', eventId: randomUUID(), sequence: report.sequence + 1 };
      }
    };
    await Promise.all(Array.from({ length: 128 }, sender));
    return (performance.now() - began) / 1000;
  }
}

function firstReport(name: string, index: number): Report {
  const identity = identityOf(name, index);
  if (identity === undefined) throw new Error(`invalid identity for node ${index}`);
  const address = { host: loopbackHost(index), port: 7_430 };
  const report = {
    ...address,
    identity,
    type: 'STARTUP',
    bootId: newBootId(),
    version: '1.0.0',
    sequence: 1,
  } as const;
  return { ...report, eventId: randomUUID(), time: 0, provisioned: undefined };
}
