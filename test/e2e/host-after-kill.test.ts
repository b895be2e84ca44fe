// Tests `slipway why` for a host whose run was in progress when the provisioner was killed.

import { expect, onTestFinished, test } from 'vitest';
import type { Stack } from '../../cli/demo/launch/stack.ts';
import { until } from '../../cli/demo/launch/until.ts';
import { announce } from '../support/e2e/announce.ts';
import { prepareKeylessStack, testHelper } from '../support/e2e/workspace.ts';
import { FakeNodes } from '../support/fakes/fake-nodes.ts';
import { slipway } from '../support/fakes/fake-terminal.ts';

test('slipway why shows the interrupted run after the provisioner is killed and restarted', async () => {
  const stack = await prepareKeylessStack({ nodes: 1, helper: testHelper('stamped.sh') });
  const fakes = await FakeNodes.start();
  onTestFinished(() => fakes.stop());
  const node = fakes.add('slow.example.net');
  node.delays.set('Configure', new Promise(() => {}));
  await stack.start('discovery');
  await stack.start('provisioner');
  await announce(stack, [{ identity: node.identity, bootId: node.bootId, address: fakes.addressOf(node) }]);
  await node.called('Configure');
  const isPersisted = async () =>
    (await outputOf(stack, 'events', '--host', node.identity)).includes('DECIDE');
  await until(isPersisted, { what: 'the HELPER step is in the event log', timeoutMs: 60_000 });
  await stack.end('provisioner', 'SIGKILL');
  await stack.end('discovery');

  // Discovery is stopped, so the node is not sighted again.
  await stack.start('provisioner', { untilReady: false });
  const isBack = async () => (await outputOf(stack, 'status')) !== '';
  await until(isBack, { what: 'the provisioner is back', timeoutMs: 60_000 });
  const why = await outputOf(stack, 'why', node.identity, '--verbose');
  expect(why).toMatch(/before the provisioner restarted/);
  expect(why).toMatch(/No nodes can be sighted/);
  expect(why).toMatch(/ interrupted +DECIDE /);

  await stack.start('discovery');
  node.delays.clear();
  await announce(stack, [{ identity: node.identity, bootId: node.bootId, address: fakes.addressOf(node) }]);
  const isDone = async () =>
    (await outputOf(stack, 'why', node.identity, '--verbose')).includes('PROVISIONED');
  await until(isDone, { what: 'the node is provisioned', timeoutMs: 60_000 });
  const after = await outputOf(stack, 'why', node.identity, '--verbose');
  expect(after).toMatch(/before the provisioner restarted.* PROVISIONED .* interrupted /s);
});

/** Returns a command's standard output, which is empty if the provisioner does not respond. */
async function outputOf(stack: Stack, ...argv: readonly string[]): Promise<string> {
  const target = ['--insecure', '--provisioner', `127.0.0.1:${stack.ports.provisioner}`];
  return (await slipway([...argv, ...target])).out;
}
