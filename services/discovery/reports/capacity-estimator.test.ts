import { expect, test } from 'vitest';
import { CapacityEstimator } from './capacity-estimator.ts';

function setUp() {
  const state = { busyMs: 0 };
  const estimator = new CapacityEstimator(() => state.busyMs);
  const second = (reports: number, busySeconds: number, shed = 0) => {
    for (let index = 0; index < reports; index++) estimator.recordReport();
    for (let index = 0; index < shed; index++) estimator.recordShed();
    state.busyMs = busySeconds * 1000;
    estimator.tick();
  };
  return { estimator, second };
}

test('sets no limit until reports have saturated the process', () => {
  const { estimator, second } = setUp();
  second(5, 0.9);
  second(500, 0.1);
  expect(estimator.perSecond).toBe(Number.POSITIVE_INFINITY);
  expect(estimator.overloadFactor).toBe(1);
});

test('targets 70% of the estimated capacity', () => {
  const { estimator, second } = setUp();
  second(320, 0.8);
  expect(estimator.perSecond).toBeCloseTo(280);
  for (let passed = 0; passed < 60; passed++) second(100, 1);
  expect(estimator.perSecond).toBeCloseTo(70, 0);
});

test('keeps the estimate while idle', () => {
  const { estimator, second } = setUp();
  second(400, 1);
  for (let passed = 0; passed < 60; passed++) second(0, 0.01);
  expect(estimator.perSecond).toBeCloseTo(280);
});

test('recovers from a slow start even at a low report rate', () => {
  const { estimator, second } = setUp();
  second(10, 1);
  expect(estimator.perSecond).toBeCloseTo(35);
  for (let passed = 0; passed < 30; passed++) second(7, 0.02);
  expect(estimator.perSecond).toBeGreaterThan(200);
});

test('ignores busy seconds with few reports', () => {
  const { estimator, second } = setUp();
  second(400, 1);
  for (let passed = 0; passed < 60; passed++) second(5, 1);
  expect(estimator.perSecond).toBeCloseTo(280);
});

test('does not lower the estimate below saturation', () => {
  const { estimator, second } = setUp();
  second(400, 1);
  for (let passed = 0; passed < 600; passed++) second(20, 0.6);
  expect(estimator.perSecond).toBeCloseTo(280);
});

test('handles a sample that covers several seconds', () => {
  const { estimator, second } = setUp();
  second(600, 3);
  expect(estimator.perSecond).toBeCloseTo(140);
});

test('never lowers the estimate below the minimum', () => {
  const { estimator, second } = setUp();
  second(400, 1);
  for (let passed = 0; passed < 600; passed++) second(10, 1);
  expect(estimator.perSecond).toBeCloseTo(35);
});

test('tracks the ratio of arriving to served nodes, which decays after overload', () => {
  const { estimator, second } = setUp();
  estimator.recordShed();
  expect(estimator.overloadFactor).toBeCloseTo(1.1);
  second(100, 1, 299);
  expect(estimator.overloadFactor).toBeCloseTo(4);
  second(0, 1, 3000);
  expect(estimator.overloadFactor).toBeCloseTo(12);
  second(100, 0.5);
  expect(estimator.overloadFactor).toBeGreaterThan(9);
  for (let passed = 0; passed < 60; passed++) second(100, 0.5);
  expect(estimator.overloadFactor).toBeCloseTo(1, 1);
});

test('stays overloaded until shed nodes have had time to retry', () => {
  const { estimator, second } = setUp();
  second(10, 0.5);
  expect(estimator.overloaded).toBe(false);
  second(10, 1, 1);
  for (let passed = 0; passed < 60; passed++) second(10, 0.5);
  expect(estimator.overloaded).toBe(true);
  second(10, 0.5);
  expect(estimator.overloaded).toBe(false);
});

test('stays overloaded for at most 30 minutes, and resets after a quiet period', () => {
  const { estimator, second } = setUp();
  for (let passed = 0; passed < 1800; passed++) second(10, 1, 1);
  expect(estimator.overloaded).toBe(true);
  for (let passed = 0; passed < 600; passed++) {
    second(10, 1, 1);
    expect(estimator.overloaded).toBe(false);
  }
  for (let passed = 0; passed < 61; passed++) second(10, 0.5);
  expect(estimator.overloaded).toBe(false);
  second(10, 1, 1);
  expect(estimator.overloaded).toBe(true);
});
