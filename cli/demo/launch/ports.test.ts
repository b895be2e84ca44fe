import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from './ports.ts';

/** Returns the port that is allocated if `port` is the first random candidate. */
async function portInsteadOf(port: number): Promise<number> {
  const choices = [(port - 12_000 + 0.5) / 20_000];
  return (await freePorts(['a'], { random: () => choices.shift() ?? Math.random() })).a;
}

async function releasedPort(): Promise<number> {
  const lease = new AbortController();
  const { a } = await freePorts(['a'], { signal: lease.signal });
  lease.abort();
  return a;
}

test('allocates a distinct port per name, below the ephemeral range', async () => {
  const ports = Object.values(await freePorts(['a', 'b', 'c', 'd']));
  expect(new Set(ports).size).toBe(4);
  for (const port of ports) expect(port).toBeLessThan(32_768);
});

test('skips a port that is in use', async () => {
  const taken = await releasedPort();
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(taken, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  expect(await portInsteadOf(taken)).not.toBe(taken);
});

test('does not allocate a reserved port twice, even without a listener', async () => {
  const { a } = await freePorts(['a']);
  expect(await portInsteadOf(a)).not.toBe(a);
});

test('allocates a released port again', async () => {
  const port = await releasedPort();
  expect(await portInsteadOf(port)).toBe(port);
});
