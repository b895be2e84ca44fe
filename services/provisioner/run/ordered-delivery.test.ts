import { expect, it } from 'vitest';
import { settle } from '../../../test/support/fakes/fake-clock.js';
import type { NodeEvent } from '../model/node-event.js';
import { orderedDelivery } from './ordered-delivery.js';

it("delays only the events of a node with a lookup, and keeps that node's order", async () => {
  const [slow, after, other] = ['a', 'a', 'b'].map((identity, n) => ({ node: { identity }, n }) as never);
  const delivered: NodeEvent[] = [];
  let finish = () => {};
  const accept = orderedDelivery(
    (event) => (event === slow ? new Promise((resolve) => (finish = resolve)) : undefined),
    (event) => delivered.push(event),
    () => {},
  );
  for (const event of [slow, after, other]) accept(event as never);
  expect(delivered).toEqual([other]);
  finish();
  await settle();
  expect(delivered).toEqual([other, slow, after]);
});
