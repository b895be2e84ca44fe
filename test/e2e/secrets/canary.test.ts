// Tests that no secret appears in logs, events, metrics, spans, webhook bodies, error messages, or a helper's
// arguments, environment or input.
// Every secret is a canary (leak-detection.ts), debug logging is on, and runs are made to fail in many ways.
//
// Places that may contain secrets are not searched: secret files, the environment and flags that the test passes to a
// service, and helper replies. A helper's standard error is logged verbatim, so the test helper writes no secret to it.

import { X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../cli/demo/launch/ports.ts';
import type { Stack } from '../../../cli/demo/launch/stack.ts';
import { until } from '../../../cli/demo/launch/until.ts';
import { sitePaths } from '../../../cli/site/file-table.ts';
import { callUnary } from '../../../shared/grpc/client/call.ts';
import { quoteWord } from '../../../shared/process/shell-words.ts';
import { certificateSha256 } from '../../../shared/trust/report-envelope.ts';
import { makeCertificate } from '../../support/certificates.ts';
import { startAnotherSwarm } from '../../support/e2e/another-swarm.ts';
import { operate } from '../../support/e2e/fleet-command.ts';
import { LogLines } from '../../support/e2e/log-lines.ts';
import { filesOfNodes, NodeFiles } from '../../support/e2e/node-files.ts';
import { connectDiscovery, listNodes, NodeWatch } from '../../support/e2e/node-watch.ts';
import { processesWith } from '../../support/e2e/processes.ts';
import { RotatingIssuer } from '../../support/e2e/rotating-issuer.ts';
import { RotatingTrust, tlsPathsIn } from '../../support/e2e/rotating-trust.ts';
import { prepareStack, testHelper } from '../../support/e2e/workspace.ts';
import { FakeNodes } from '../../support/fakes/fake-nodes.ts';
import { startCollector } from '../../support/otlp/collector.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { rejectedConfigure, rejectedReport } from './canary-callers.ts';
import { CanarySecrets, canaryProfiles, pemAround } from './canary-secrets.ts';
import { CanaryWebhooks } from './canary-webhooks.ts';
import { findLeaks, type Source } from './leak-detection.ts';
import { operatorViews, readAll } from './sources.ts';

const waitMs = 180_000;
const debug = { loglevel: 'debug' };
const services = ['discovery', 'provisioner', 'mock-node'] as const;

/** Sets environment variables for processes started during the rest of the test. */
function setEnvironment(variables: Readonly<Record<string, string>>): void {
  Object.assign(process.env, variables);
  onTestFinished(() => {
    for (const name of Object.keys(variables)) delete process.env[name];
  });
}

/** Temporarily replaces the TLS, CA, signing and verification files with invalid ones that contain secrets. */
async function breakFiles(
  stack: Stack,
  issuer: RotatingIssuer,
  secrets: CanarySecrets,
  startNodes: () => Promise<unknown>,
): Promise<void> {
  const trust = new RotatingTrust(stack);
  const [discovery, provisioner] = [
    new LogLines(stack.logFile('discovery')),
    new LogLines(stack.logFile('provisioner')),
  ];
  const { jwt_signing_key: key, jwt_signing_token: token } = issuer.paths;
  const tls = trust.tlsPaths('provisioner');
  const caKey = join(stack.directory, sitePaths.nodeCaKey);
  const good = new Map(
    [key, token, trust.verificationKey, tls.cert, tls.key, caKey].map((path) => [
      path,
      readFileSync(path, 'utf8'),
    ]),
  );
  const restore = (path: string) => writeFileSync(path, good.get(path) ?? '');
  const { broken } = secrets.texts;

  await provisioner.untilLoggedBy('"tls_files_invalid"', () => {
    writeFileSync(tls.cert, readFileSync(trust.tlsPaths('operator').key));
    writeFileSync(tls.key, pemAround(broken.text));
  });
  restore(tls.cert);
  restore(tls.key);
  await provisioner.untilLoggedBy('"ca_reload_failed"', () => writeFileSync(caKey, pemAround(broken.text)));
  restore(caKey);
  writeFileSync(trust.verificationKey, secrets.signingKeyPem);
  writeFileSync(key, broken.text);
  await discovery.untilLoggedBy('"verification_key_invalid"', () =>
    provisioner.untilLoggedBy('"signing_unavailable"', startNodes),
  );
  restore(trust.verificationKey);
  await provisioner.untilLoggedBy('"signing_unavailable"', () => {
    restore(key);
    writeFileSync(token, `${broken.text}.${broken.text}.${broken.text}`);
  });
  await provisioner.untilLoggedBy('"signing_restored"', () => restore(token));
}

test('no secret is leaked during successful or failed provisioning', {
  timeout: waitMs + 60_000,
}, async () => {
  const folder = temporaryDirectory();
  const issuer = new RotatingIssuer(folder);
  const fakes = await FakeNodes.start(await makeCertificate({ name: 'fakes' }));
  onTestFinished(() => fakes.stop());
  const [liar, garbled] = [fakes.add('liar.example.net'), fakes.add('garbled.example.net')];
  const ports = await freePorts(['expired', 'foreign']);
  const webhooks = await CanaryWebhooks.start();
  const stack = await prepareStack({
    nodes: 21,
    profiles: canaryProfiles,
    helper: `${testHelper('recording.sh')} ${quoteWord(folder)}`,
    discovery: {
      ...debug,
      interval: '10m',
      // Each target is probed only once.
      probe_timeout: '30s',
      targets: [
        ...[liar, garbled].map((node) => fakes.addressOf(node)),
        ...Object.values(ports).map((port) => `127.0.0.1:${port}`),
      ],
    },
    provisioner: {
      ...debug,
      ...issuer.paths,
      token_file: undefined,
      // The fake nodes have no node key.
      node_keys: 'optional',
      interval: '10m',
      helper_timeout: '10s',
      webhooks: webhooks.settings,
    },
    swarm: ['--loglevel', 'debug'],
  });
  if (stack.trust === undefined) throw new Error('the stack does not use TLS');
  const secrets = new CanarySecrets(stack.trust, issuer);
  const { newest, older, foreign, broken, setting, password } = secrets.texts;
  const tokens = `${newest.text},${older.text}`;
  const collector = await startCollector();
  setEnvironment({ OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoint });
  setEnvironment({ SLIPWAY_TOKEN: tokens, GRPC_TRACE: 'all', GRPC_VERBOSITY: 'DEBUG' });
  secrets.addSite(stack.directory);
  const reasons = await secrets.writeAnswers(folder);
  const caPem = new RotatingTrust(stack).authorities;
  const caSha256 = certificateSha256(new X509Certificate(caPem).raw);
  const tokenFile = await secrets.makeToken('provisioning.jwt', { cht: newest, caSha256 });
  const tokenFiles = {
    second: await secrets.makeToken('second.jwt', { cht: older, caSha256 }),
    stranger: await secrets.makeToken('stranger.jwt', { cht: foreign, caSha256 }),
    expired: await secrets.makeToken('expired.jwt', { cht: newest, caSha256, expiresAt: 1_500_000_000 }),
    foreign: await secrets.makeForeignToken('foreign.jwt'),
  };
  liar.keys.jwt = readFileSync(tokenFiles.stranger, 'utf8');
  const oddClaims = { cht: { text: foreign.text }, chpwd: [password.text], purpose: 'choria_provisioning' };
  garbled.keys.jwt = readFileSync(await secrets.makeOddToken('odd.jwt', oddClaims), 'utf8');

  await stack.start('discovery');
  await stack.start('provisioner');
  const certificates = stack.trust.certificates;
  const discovery = await connectDiscovery(stack, tlsPathsIn(certificates, 'operator'));
  const watch = await NodeWatch.open(discovery);
  await breakFiles(stack, issuer, secrets, () => stack.start('mock-node'));
  const swarms = await Promise.all(
    Object.entries(tokenFiles).map(([name, path]) =>
      startAnotherSwarm(stack, {
        name,
        nodes: 1,
        ...(name in ports && { port: ports[name as keyof typeof ports] }),
        flags: [
          '--jwt-file',
          path,
          '--loglevel',
          'debug',
          ...(name === 'stranger' ? ['--no-node-key'] : []),
          '--ca',
          tlsPathsIn(certificates, 'viewer').ca,
        ],
      }),
    ),
  );
  await Promise.all(swarms.map(({ logFile }) => new LogLines(logFile).untilLogged('"all_nodes_up"')));
  await callUnary(discovery.discover.bind(discovery), {}, { timeoutMs: 60_000 });

  // The stranger fails the proof. The expired, foreign and garbled tokens are invalid. The liar has another secret.
  const expected = { ...reasons, PROFILE_FAILED: 1, PROOF_INVALID: 1, TOKEN_INVALID: 3, SECRET_MISMATCH: 1 };
  await until(
    async () => {
      const samples = await stack.metrics('provisioner');
      const failed = samples?.sumBy('reason', 'slipway_provisioner_runs_total', { outcome: 'FAILED' });
      const confirmed = samples?.sum('slipway_provisioner_confirmed_total') ?? 0;
      return (
        confirmed >= 7 &&
        Object.entries(expected).every(([reason, runs]) => (failed?.get(reason) ?? 0) >= runs)
      );
    },
    { what: `runs fail in every way in ${stack.directory}`, timeoutMs: waitMs },
  );

  const { nodes } = await listNodes(discovery);
  // This node is dialled and has no node key, so anyone can call it.
  const waiting = nodes.find(({ identity }) => identity.startsWith('stranger'));
  if (waiting === undefined) throw new Error('no node is in provisioning mode');
  const refusals = [
    await rejectedReport(stack, caPem, readFileSync(tokenFiles.expired, 'utf8')),
    await rejectedReport(stack, caPem, readFileSync(tokenFiles.foreign, 'utf8')),
    await rejectedReport(stack, caPem, garbled.keys.jwt),
    await rejectedReport(stack, caPem, broken.text),
    await rejectedConfigure(waiting, broken.text, setting.text),
  ];
  for (const node of filesOfNodes(stack)) secrets.addNode(node);
  const updated = new NodeFiles(stack, 'node-00019.swarm.local');
  expect(await operate(stack, ['update', updated.identity, '--force'])).toMatchObject({ code: 0 });
  secrets.addNode(updated);
  const views = await operatorViews(stack, [updated.identity, 'node-00021.swarm.local']);
  const webhookOutput = await webhooks.collect(stack);
  const metrics = await Promise.all(
    [stack.ports.discoveryMonitor, stack.ports.provisionerMonitor, stack.ports.swarmMonitor].map(
      async (port) => ({
        name: `metrics of ${port}`,
        content: await (await fetch(`http://127.0.0.1:${port}/metrics`)).text(),
      }),
    ),
  );
  const records = readAll(join(folder, 'records'));
  const processes = processesWith(stack.directory);
  await stack.endAll();
  const logs = [
    ...services.map((service) => stack.logFile(service)),
    ...swarms.map(({ logFile }) => logFile),
  ];

  expect(collector.spans().some(({ failed }) => failed)).toBe(true);
  const sources: Source[] = [
    { name: 'spans', content: Buffer.concat(collector.bodies) },
    ...logs.map((file) => ({ name: file, content: readFileSync(file) })),
    ...metrics,
    ...webhookOutput,
    ...views,
    { name: 'node events', content: toJson(watch.events) },
    { name: 'nodes', content: toJson(nodes) },
    ...refusals.map((content, index) => ({ name: `refusal ${index}`, content })),
    ...records.map(({ name, content }) => ({ name: `helper ${name}`, content })),
    { name: 'command lines', content: processes.map(({ command }) => command).join('\n') },
    ...filesOfNodes(stack).map((node) => ({
      name: node.identity,
      content: node.read('state/manifest.json'),
    })),
    ...readAll(join(stack.directory, 'provisioner-data')),
  ];
  expect(findLeaks(secrets.all, sources)).toEqual([]);

  // Check that the sources were populated and that the search can find a canary.
  expect(records.filter(({ name }) => name.endsWith('.input')).length).toBeGreaterThanOrEqual(18);
  expect(refusals.join('\n')).toMatch(/TOKEN_INVALID.*PROOF_INVALID/s);
  expect(readFileSync(stack.logFile('provisioner'), 'utf8')).toContain('helper stderr marker');
  expect(readFileSync(stack.logFile('discovery'), 'utf8')).toContain('received headers');
  expect(processes.length).toBeGreaterThanOrEqual(services.length);
  expect(findLeaks(Object.values(secrets.texts), readAll(updated.path('helper-files')))).toHaveLength(1);
  const kept: Source = { name: 'the token', content: readFileSync(tokenFile) };
  expect(findLeaks([newest, password], [kept])).toHaveLength(2);
});

function toJson(value: unknown): string {
  return JSON.stringify(value, (_key, part) => (typeof part === 'bigint' ? String(part) : part));
}
