import { expect, test } from 'vitest';
import { withRatios } from './growth-ratios.js';

function fleet(nodes: number, discovery: number, provisioner: number) {
  return { nodes, cpuMsPerNode: { discovery, provisioner } };
}

test('what one service costs more is not hidden by the other', () => {
  const [small] = withRatios([fleet(10, 1, 4), fleet(100, 2, 3)]);
  expect(small?.ratioOfCpu).toEqual({ services: 1, discovery: 2, provisioner: 0.75 });
});

test('of a largest size that was measured several times the median counts', () => {
  const fleets = [fleet(100, 1, 1), fleet(10, 1, 1), fleet(100, 1, 9), fleet(100, 1, 2)];
  expect(withRatios(fleets)[1]?.ratioOfCpu).toMatchObject({ provisioner: 2 });
});
