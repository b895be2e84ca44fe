import { expect, test } from 'vitest';
import { untilConfigured } from '../support/e2e/confirmed.ts';
import { operate, operatorEnvironment } from '../support/e2e/fleet-command.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { Receiver } from '../support/webhooks/receiver.ts';
import { expectWholeLog, makeUnreliable, untilUnanswered } from '../support/webhooks/unreliable.ts';

const nodes = 60;

test('unreliable receivers get exactly the log, in order, while the provisioner is killed three times', async () => {
  const [single, batched, dead] = [await Receiver.start(), await Receiver.start(), await Receiver.start()];
  const sawEveryFault = [makeUnreliable(single, 0.03, 1), makeUnreliable(batched, 0.25, 2)];
  dead.answer = () => undefined;
  const stack = await prepareStack({
    nodes,
    discovery: { interval: '2s', report_interval: '2s' },
    provisioner: {
      interval: '2s',
      workers: 4,
      webhooks: [
        dead.settings('dead', { timeout: '1m' }),
        single.settings('single', { timeout: '2s' }),
        batched.settings('batched', { timeout: '2s', batch: 10 }),
      ],
    },
  });
  await stack.startAll();
  for (const [kill, receiver] of [batched, single, batched].entries()) {
    await expect.poll(() => receiver.stored.size, { timeout: 120_000 }).toBeGreaterThan(kill * nodes);
    const interrupted = untilUnanswered(receiver);
    // These events cause a request even if the receiver already has all others.
    for (const command of ['pause', 'resume']) await operate(stack, [command, '--timeout', '1m']);
    await interrupted;
    await stack.end('provisioner', 'SIGKILL');
    await stack.start('provisioner');
  }
  await untilConfigured(stack, nodes, 240_000);

  for (const receiver of [single, batched]) {
    const events = await expectWholeLog(receiver, operatorEnvironment(stack), 3);
    expect(events).toBeGreaterThan(nodes * 7);
    process.stdout.write(`${events} events in ${receiver.requests.length} requests\n`);
  }
  expect(sawEveryFault.map((saw) => saw())).toEqual([true, true]);
  expect(new Set(dead.requests.map(({ id }) => id)).size).toBe(1);
});
