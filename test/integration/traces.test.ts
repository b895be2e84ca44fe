import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { afterEach, expect, it, vi } from 'vitest';
import { RpcError } from '../../shared/grpc/errors.ts';
import { type ReceivedSpan, startCollector } from '../support/otlp/collector.ts';
import { Site, snapshotOf, startDiscovery, startNodes } from './provisioner-support.ts';

afterEach(() => void vi.unstubAllEnvs());

const reply = `echo '{"configuration": {"plugin.choria.server.provision": "false", "password": "hunter2"}}'`;

/** Runs one node whose first GetInventory fails, and stops the provisioner. */
async function provision(env: Record<string, string>, helperEnding = reply) {
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  const [site, discovery, nodes] = [new Site(), await startDiscovery(), await startNodes()];
  const inputFile = join(site.folder, 'input.json');
  site.write('helper.sh', `#!/bin/sh\ncat > ${inputFile}\n${helperEnding}\n`);
  const node = nodes.add('a.example.net');
  node.answers.set('GetInventory', () => {
    node.answers.clear();
    throw new RpcError(status.UNAVAILABLE, 'busy');
  });
  discovery.greet = snapshotOf(nodes, node);
  const app = await site.start([discovery.address]);
  const finished = await site.line(({ msg }) => msg.startsWith('run finished'));
  await app.stop();
  return { site, node, finished, input: JSON.parse(readFileSync(inputFile, 'utf8')) };
}

function outline(spans: ReceivedSpan[], parentId = '', indent = ''): string[] {
  return spans
    .filter((span) => span.parentId === parentId)
    .sort((one, other) => Number(one.start - other.start))
    .flatMap(({ id, name, failed, attributes }) => [
      `${indent}${name.replace(/.*\//, '')}${failed ? ` ${attributes['error.type']}` : ''}`,
      ...outline(spans, id, `${indent}  `),
    ]);
}

// This test must be the first, because the others load the SDK.
it('loads no tracing code and sends no trace context by default', async () => {
  const { node, input } = await provision({});
  expect(node.traceparents).toEqual([]);
  expect(input).not.toHaveProperty('traceparent');
  const loaded = Object.keys(createRequire(import.meta.url).cache);
  expect(loaded.some((path) => path.includes('grpc-js'))).toBe(true);
  expect(loaded.filter((path) => /@opentelemetry\/(?!api\/)/.test(path))).toEqual([]);
});

it('exports one trace per run, and passes its context to the node and the helper', async () => {
  const collector = await startCollector();
  const { node, input, finished } = await provision({
    OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoint,
    OTEL_RESOURCE_ATTRIBUTES: 'rack=7',
  });
  const spans = collector.spans();
  expect(outline(spans)).toEqual([
    'provision',
    '  queue',
    '  IDENTIFY',
    '    Identify',
    '  GET_INVENTORY',
    '    GetInventory UNAVAILABLE',
    '    GetInventory',
    '  HELPER',
    '    helper',
    '  CONFIGURE',
    '    Configure',
    '  RESTART',
    '    Restart',
  ]);
  const root = spans.find(({ name }) => name === 'provision');
  expect(root?.attributes).toMatchObject({
    'service.name': 'slipway-provisioner',
    'slipway.identity': node.identity,
    'slipway.run_id': finished.run_id,
    'slipway.outcome': 'PROVISIONED',
    rack: '7',
  });
  for (const { start, end } of spans) expect(root && start >= root.start && end <= root.end).toBe(true);
  const calls = spans.filter(({ name }) => name.startsWith('slipway.node.v1.'));
  expect(calls.map(({ attributes }) => attributes['slipway.attempt'])).toEqual(['1', '1', '2', '1', '1']);
  const contextOf = ({ id }: ReceivedSpan) => `00-${root?.traceId}-${id}-01`;
  expect(node.traceparents).toEqual(calls.map(contextOf));
  expect([input.traceparent]).toEqual(spans.filter(({ name }) => name === 'helper').map(contextOf));
  expect(Buffer.concat(collector.bodies).includes('hunter2')).toBe(false);
});

it("marks a failed run with its reason, but not with the helper's output", async () => {
  const collector = await startCollector();
  await provision({ OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoint }, 'echo hunter2 >&2; exit 3');
  expect(outline(collector.spans()).filter((line) => line.includes('HELPER_EXIT'))).toEqual([
    'provision HELPER_EXIT',
    '  HELPER HELPER_EXIT',
    '    helper HELPER_EXIT',
  ]);
  expect(Buffer.concat(collector.bodies).includes('hunter2')).toBe(false);
});

it('provisions and logs a warning if the collector rejects the spans', async () => {
  const { endpoint } = await startCollector();
  const { site, finished } = await provision({ OTEL_EXPORTER_OTLP_ENDPOINT: `${endpoint}/wrong` });
  expect(finished.outcome).toBe('PROVISIONED');
  await site.line(({ event }) => event === 'trace_export_failed');
});

it('does not log the credential in a malformed header', async () => {
  const { site } = await provision({
    OTEL_EXPORTER_OTLP_ENDPOINT: (await startCollector()).endpoint,
    OTEL_EXPORTER_OTLP_HEADERS: 'Authorization: Basic c2VjcmV0MQ==',
  });
  const { msg } = await site.line(({ event }) => event === 'trace_export_failed');
  expect(msg).toContain('OTEL_EXPORTER_OTLP_HEADERS');
  expect(JSON.stringify(site.lines)).not.toContain('c2VjcmV0MQ');
});

it.each([
  { OTEL_EXPORTER_OTLP_ENDPOINT: 'localhost:4318' },
  { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:1', OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' },
])('provisions without traces and logs a warning with %j', async (env) => {
  const { site, node } = await provision(env);
  expect(site.lines.map(({ event }) => event)).toContain('tracing_disabled');
  expect(node.traceparents).toEqual([]);
});
