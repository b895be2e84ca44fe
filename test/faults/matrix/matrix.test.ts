import { expect, test } from 'vitest';
import { cellName, cellText, faults, steps, table } from '../table.ts';
import { runCell, variantsOf } from './cell.ts';

for (const step of steps) {
  for (const fault of faults) {
    const expected = table[step][fault];
    test(`${cellName(step, fault)}: ${cellText(expected)}; ${expected.end}`, async () => {
      for (const variant of variantsOf(step, fault)) {
        const { simulation, actual } = await runCell(step, fault, variant);
        expect(simulation.faults.untriggered).toEqual([]);
        expect({ variant, ...actual }, simulation.describe()).toEqual({ variant, ...expected });
        expect(await simulation.problems(), simulation.describe()).toEqual([]);
      }
    });
  }
}
