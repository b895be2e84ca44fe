import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from './ports.js';

/** @returns the port that is found where chance falls on this one first */
async function portInsteadOf(port: number): Promise<number> {
  const choices = [(port - 12_000 + 0.5) / 20_000];
  return (await freePorts(['a'], { random: () => choices.shift() ?? Math.random() })).a;
}

async function portGivenBack(): Promise<number> {
  const lease = new AbortController();
  const { a } = await freePorts(['a'], { signal: lease.signal });
  lease.abort();
  return a;
}

test('each name has a port of its own, below those of outgoing connections', async () => {
  const ports = Object.values(await freePorts(['a', 'b', 'c', 'd']));
  expect(new Set(ports).size).toBe(4);
  for (const port of ports) expect(port).toBeLessThan(32_768);
});

test('a port that is taken is passed over', async () => {
  const taken = await portGivenBack();
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(taken, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  expect(await portInsteadOf(taken)).not.toBe(taken);
});

test('a port is not given out twice, also while nobody listens on it', async () => {
  const { a } = await freePorts(['a']);
  expect(await portInsteadOf(a)).not.toBe(a);
});

test('a port that was given back is given out again', async () => {
  const port = await portGivenBack();
  expect(await portInsteadOf(port)).toBe(port);
});
