import { expect, test } from 'vitest';
import { withRatios } from './growth-ratios.ts';

function fleet(nodes: number, discovery: number, provisioner: number) {
  return { nodes, cpuMsPerNode: { discovery, provisioner } };
}

test('reports a ratio per service, so that opposite changes do not cancel out', () => {
  const [small] = withRatios([fleet(10, 1, 4), fleet(100, 2, 3)]);
  expect(small?.ratioOfCpu).toEqual({ services: 1, discovery: 2, provisioner: 0.75 });
});

test('uses the median if the largest size was measured more than once', () => {
  const fleets = [fleet(100, 1, 1), fleet(10, 1, 1), fleet(100, 1, 9), fleet(100, 1, 2)];
  expect(withRatios(fleets)[1]?.ratioOfCpu).toMatchObject({ provisioner: 2 });
});
