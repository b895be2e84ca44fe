import { expect, test } from 'vitest';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { nodeRecord } from '../../../../test/support/node-records.ts';
import { PresenceProbe } from './presence.ts';

test('expects a node while an instance is silent or has just left, unless the node has been away for hours', async () => {
  const clock = new FakeClock();
  const capacity = { address: 'd', callInStreams: 10, checkInIntervalMs: 60_000, nodes: 0, maxNodes: 10 };
  const none = { connected: [], expected: [], waiting: [], capacity };
  let answers: (typeof none | undefined)[] = [];
  const probe = new PresenceProbe({
    tunnels: { callIn: async () => answers },
    dial: () => expect.fail(),
    identifyTimeoutMs: 0,
    clock,
  });
  const record = nodeRecord('n1', {
    address: '192.0.2.1:0',
    checkIn: { at: clock.now(), trustedCas: [], caStatement: 0 },
  });
  const found: string[] = [];
  for (const [minutes, ...next] of [
    [0, none, none],
    [0, none, undefined],
    [0, none],
    [10, none],
    [180, undefined],
  ] as const) {
    await clock.advance(minutes * 60_000);
    answers = next;
    await probe.probe([record], (_, presence) => found.push(presence));
  }
  expect(found).toEqual(['OVERDUE', 'EXPECTED', 'EXPECTED', 'OVERDUE', 'OVERDUE']);
});
