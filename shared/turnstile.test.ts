import fc from 'fast-check';
import { expect, it } from 'vitest';
import { Turnstile } from './turnstile.js';

it('lets as many pass in a turn as it may, no more and no fewer, in the order in which they came', async () => {
  const arrivals = fc.array(fc.nat(8), { maxLength: 20 });
  await fc.assert(
    fc.asyncProperty(fc.integer({ min: 1, max: 5 }), arrivals, async (perTurn, comingInTurn) => {
      const deferred: (() => void)[] = [];
      const turnstile = new Turnstile(perTurn, (callback) => deferred.push(callback));
      const came: number[] = [];
      const passed: number[] = [];
      for (const coming of comingInTurn) {
        const before = passed.length;
        for (const callback of deferred.splice(0)) callback();
        for (let count = 0; count < coming; count++) {
          const who = came.length;
          came.push(who);
          void turnstile.pass().then(() => passed.push(who));
        }
        await Promise.resolve();
        expect(passed).toEqual(came.slice(0, before + perTurn));
        // Where nobody comes the loop may rest.
        expect(deferred).toHaveLength(passed.length > before ? 1 : 0);
      }
    }),
  );
});
