// Compares the capabilities of the real agent with those of a managed mock node. If one of these tests fails, give the
// mock node the new capability, or list it with a reason in differences.ts.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { Client, credentials, type ServiceError, status } from '@grpc/grpc-js';
import { loadFileDescriptorSetFromBuffer, type MethodDefinition } from '@grpc/proto-loader';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { projectRoot } from '../../../cli/files/project-root.ts';
import { agentSchema } from '../../../services/agent/config.ts';
import { LinuxPlatform } from '../../../services/agent/platform/linux-platform.ts';
import { usage } from '../../../services/mock-node/flags.ts';
import { MockPlatform } from '../../../services/mock-node/platform/mock-platform.ts';
import { managedSettingsSchema } from '../../../shared/agent/state/managed-settings.ts';
import { ConfigureRequest, IdentifyResponse } from '../../../shared/gen/slipway/node/v1/node.ts';
import { isMap } from '../../../shared/json.ts';
import { Site, timeoutMs } from '../agent/site.ts';
import { type AgentUnderTest, mockAgent, realAgent } from './agents.ts';
import * as differences from './differences.ts';
import { operatorOf } from './operator.ts';

type Capabilities = Readonly<Record<'features' | 'rpcs' | 'facts', readonly string[]>>;

/** Expects that the mock node lacks exactly the listed capabilities. */
function expectMissing(real: readonly string[], mock: readonly string[], exceptions: object): void {
  expect(real.length).toBeGreaterThan(0);
  expect(real.filter((name) => !mock.includes(name)).sort()).toEqual(Object.keys(exceptions).sort());
}

/** Returns the path of every RPC in the node's contracts. */
function nodeRpcs(): string[] {
  const definitions = loadFileDescriptorSetFromBuffer(
    readFileSync(join(projectRoot(), 'proto/descriptors.binpb')),
  );
  return Object.entries(definitions)
    .filter(([name, definition]) => name.startsWith('slipway.node.') && !('format' in definition))
    .flatMap(([, service]) => Object.values<MethodDefinition<object, object>>(service as never))
    .map(({ path }) => path);
}

/** Returns a function that makes an empty call as the provisioner. It has no metadata, so it changes nothing. */
async function callerAt(site: Site, port: number) {
  const probe = connect({ host: '127.0.0.1', port, rejectUnauthorized: false, ALPNProtocols: ['h2'] });
  await once(probe, 'secureConnect');
  const bootCertificate = Buffer.from(String(probe.getPeerX509Certificate()));
  probe.destroy();
  const read = (name: string) => readFileSync(join(site.directory, 'certs', name));
  const tls = credentials.createSsl(bootCertificate, read('provisioner-key.pem'), read('provisioner.pem'), {
    checkServerIdentity: () => undefined,
  });
  const client = new Client(`127.0.0.1:${port}`, tls, { 'grpc.ssl_target_name_override': 'node' });
  onTestFinished(() => client.close());
  const bytes = (value: Buffer) => value;
  return (path: string) =>
    new Promise<{ error: ServiceError | null; reply: Buffer | undefined }>((resolve) => {
      client.makeUnaryRequest(path, bytes, bytes, Buffer.of(), (error, reply) => resolve({ error, reply }));
    });
}

/** Returns a dotted path for each value. The items of a list share their paths. */
function pathsIn(value: unknown, path = ''): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => pathsIn(item, path));
  if (!isMap(value)) return [path];
  return Object.entries(value).flatMap(([name, inner]) => pathsIn(inner, `${path}.${name}`));
}

async function capabilitiesOf(site: Site, agent: AgentUnderTest): Promise<Capabilities> {
  const operator = operatorOf(site, agent.identity);
  const { port } = await freePorts(['port']);
  agent.start(port);
  const { factsJson } = await until(async () => (await operator.client.delivery(agent.identity)).delivery, {
    what: `the delivery of ${agent.identity}`,
    timeoutMs,
  });
  const call = await callerAt(site, port);
  const rpcs: string[] = [];
  for (const path of nodeRpcs()) {
    const { error } = await call(path);
    expect(error?.code, `${path}: ${error?.message}`).not.toBe(status.UNAVAILABLE);
    if (error?.code !== status.UNIMPLEMENTED) rpcs.push(path);
  }
  const { reply = Buffer.of() } = await call('/slipway.node.v1.NodeAgentService/Identify');
  const features = Object.entries(IdentifyResponse.decode(reply).features ?? {})
    .filter(([, value]) => Boolean(value))
    .map(([name]) => name);
  return { features, rpcs, facts: [...new Set(pathsIn(JSON.parse(factsJson)))] };
}

test('the mock node has every feature, RPC and fact of the real agent, or lists it as an exception', async () => {
  const site = await Site.start();
  const [real, mock] = await Promise.all([
    capabilitiesOf(site, await realAgent(site)),
    capabilitiesOf(site, await mockAgent(site)),
  ]);
  expectMissing(real.features, mock.features, differences.missingFeatures);
  expectMissing(real.rpcs, mock.rpcs, differences.missingRpcs);
  expectMissing(real.facts, mock.facts, differences.missingFacts);
});

test('the mock platform implements every method of the real one, or lists it as an exception', () => {
  const real = Object.getOwnPropertyNames(LinuxPlatform.prototype);
  const mock = Object.getOwnPropertyNames(MockPlatform.prototype);
  expectMissing(real, mock, differences.missingPlatformMembers);
});

test('the mock node has a flag for every setting of the real agent, or lists it as an exception', () => {
  const { flagOfSetting, missingSettings } = differences;
  const flags: readonly string[] = usage.match(/--[a-z-]+/g) ?? [];
  const covered = Object.entries(flagOfSetting).flatMap(([name, flag]) => (flags.includes(flag) ? name : []));
  expectMissing(Object.keys(agentSchema.shape), covered, missingSettings);
});

test('the mock node applies every field of a configuration, or lists it as an exception', () => {
  const fields = [
    ...Object.keys(ConfigureRequest.create()),
    ...Object.keys(managedSettingsSchema.shape).map((key) => `managedJson.${key}`),
  ];
  expectMissing(fields, differences.appliedFields, differences.ignoredFields);
  expect(fields).toEqual(expect.arrayContaining([...differences.appliedFields]));
});
