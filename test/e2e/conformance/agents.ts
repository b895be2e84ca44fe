// Runs the real agent and the mock node behind one interface, each as a managed node of a site made by `slipway init`.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { PackagedAgent } from '../../support/e2e/packaged-agent.ts';
import { Service, type Site } from '../agent/site.ts';

export interface AgentUnderTest {
  readonly identity: string;
  /** Starts the agent. It calls home, unless it gets a loopback port to listen on. */
  start(port?: number): void;
  stop(): Promise<unknown>;
  /** Resolves when the running agent applies the change to its next activation. */
  failActivations(isFailing: boolean): Promise<void>;
  /** Returns where the node keeps a delivered file. */
  pathOf(path: string): string;
  /** Returns a profile's `agent_release` for a version after 1.0.0, which is the agent's own. */
  release(version: string): Promise<object>;
}

export async function realAgent(site: Site): Promise<AgentUnderTest> {
  const identity = 'real.example.net';
  const agent = await new PackagedAgent(site.root, join(site.directory, 'agent.yaml')).install();
  onTestFinished(async ({ task }) => {
    await agent.close();
    if (task.result?.state === 'fail') process.stderr.write(`${agent.output.slice(-5_000)}\n`);
  });
  const marker = agent.at('failing');
  return {
    identity,
    start: (port) =>
      agent.start({
        SLIPWAY_IDENTITY: identity,
        SLIPWAY_DISCOVERY: site.nodes,
        SLIPWAY_MANAGED: 'true',
        SLIPWAY_HOOKS_ACTIVATE: `test ! -e '${marker}'`,
        SLIPWAY_HOOKS_ROLLBACK: 'exit 0',
        SLIPWAY_HOOKS_UPGRADE: 'exit 0',
        ...(port && {
          SLIPWAY_CALL_HOME: 'false',
          SLIPWAY_CALL_HOME_KEEP_OPEN: 'false',
          SLIPWAY_LISTEN: `127.0.0.1:${port}`,
        }),
      }),
    stop: () => agent.stop(),
    failActivations: async (isFailing) =>
      isFailing ? writeFileSync(marker, '') : rmSync(marker, { force: true }),
    pathOf: (path) => path,
    release: (version) => agent.release(version),
  };
}

export async function mockAgent(site: Site): Promise<AgentUnderTest> {
  const identity = 'mock.example.net';
  const directory = site.newDirectory('mock');
  const faultFile = join(site.root, 'faults.txt');
  writeFileSync(faultFile, '');
  const flags = [
    ...['mock-node', '--managed', '--node-key', '--identity', identity, '--release', '1.0.0'],
    ...['--discovery', site.nodes, '--jwt-file', join(site.directory, 'provisioning.jwt')],
    ...['--dir', directory, '--fault-file', faultFile, '--start-within', '0s'],
  ];
  let service: Service | undefined;
  return {
    identity,
    start: (port) => {
      const route = port ? ['--listen', `127.0.0.1:${port}`] : ['--call-home-keep-open'];
      service = new Service([...flags, ...route], {});
    },
    stop: async () => {
      await service?.stop();
      service = undefined;
    },
    failActivations: async (isFailing) => {
      const changes = service?.output.match(/faults_changed/g)?.length ?? 0;
      writeFileSync(faultFile, isFailing ? 'mock.*/activate:fail\n' : '# none\n');
      await service?.logged(/faults_changed/, changes + 1);
    },
    pathOf: (path) => join(directory, identity, 'helper-files', path),
    release: async (version) => ({
      version,
      amd64: { url: 'http://127.0.0.1:1/agent.tar.gz', sha256: '0'.repeat(64) },
    }),
  };
}
