import { once } from 'node:events';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { untilCommitted } from '../support/e2e/confirmed.ts';
import { prepareStack } from '../support/e2e/workspace.ts';

test('services negotiate only the groups in tls.groups, even if the peer prefers another', async () => {
  const stack = await prepareStack({
    nodes: 3,
    groups: ['P-256'],
  });
  await stack.startAll();
  await untilCommitted(stack, 3);
  for (const port of [stack.ports.nodes, stack.ports.consumers, stack.ports.provisioner]) {
    expect(await negotiatedKey(port, 'X25519:P-256')).toMatchObject({ name: 'prime256v1' });
    await expect(negotiatedKey(port, 'X25519:P-384')).rejects.toThrow();
  }
});

async function negotiatedKey(port: number, ecdhCurve: string): Promise<object | null> {
  const socket = connect({
    host: '127.0.0.1',
    port,
    ecdhCurve,
    ALPNProtocols: ['h2'],
    rejectUnauthorized: false,
  });
  try {
    await once(socket, 'secureConnect');
    return socket.getEphemeralKeyInfo();
  } finally {
    socket.destroy();
  }
}
