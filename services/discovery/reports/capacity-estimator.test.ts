import { expect, test } from 'vitest';
import { CapacityEstimator } from './capacity-estimator.js';

function setUp() {
  const state = { busyMs: 0 };
  const estimator = new CapacityEstimator(() => state.busyMs);
  const second = (answered: number, busyness: number, turnedAway = 0) => {
    for (let index = 0; index < answered; index++) estimator.recordReport();
    for (let index = 0; index < turnedAway; index++) estimator.recordShed();
    state.busyMs = busyness * 1000;
    estimator.tick();
  };
  return { estimator, second };
}

test('no bound is known before there was something to do', () => {
  const { estimator, second } = setUp();
  second(5, 0.9);
  second(500, 0.1);
  expect(estimator.perSecond).toBe(Number.POSITIVE_INFINITY);
  expect(estimator.overloadFactor).toBe(1);
});

test('asks for seven tenths of what would keep the process busy', () => {
  const { estimator, second } = setUp();
  second(320, 0.8);
  expect(estimator.perSecond).toBeCloseTo(280);
  for (let passed = 0; passed < 60; passed++) second(100, 1);
  expect(estimator.perSecond).toBeCloseTo(70, 0);
});

test('a quiet time changes nothing of it', () => {
  const { estimator, second } = setUp();
  second(400, 1);
  for (let passed = 0; passed < 60; passed++) second(0, 0.01);
  expect(estimator.perSecond).toBeCloseTo(280);
});

test('a slow start is forgotten, also where few are asked for since', () => {
  const { estimator, second } = setUp();
  second(10, 1);
  expect(estimator.perSecond).toBeCloseTo(35);
  for (let passed = 0; passed < 30; passed++) second(7, 0.02);
  expect(estimator.perSecond).toBeGreaterThan(200);
});

test('a process that is busy with other things than reports is not taken for one that takes few', () => {
  const { estimator, second } = setUp();
  second(400, 1);
  for (let passed = 0; passed < 60; passed++) second(5, 1);
  expect(estimator.perSecond).toBeCloseTo(280);
});

test('what else it does is not held against the reports where it is not full: the fewer it asked for, the fewer it would', () => {
  const { estimator, second } = setUp();
  second(400, 1);
  for (let passed = 0; passed < 600; passed++) second(20, 0.6);
  expect(estimator.perSecond).toBeCloseTo(280);
});

test('a look that comes late is one at a longer time', () => {
  const { estimator, second } = setUp();
  second(600, 3);
  expect(estimator.perSecond).toBeCloseTo(140);
});

test('however long it is busy with other things, nodes are not told to stay away for hours', () => {
  const { estimator, second } = setUp();
  second(400, 1);
  for (let passed = 0; passed < 600; passed++) second(10, 1);
  expect(estimator.perSecond).toBeCloseTo(35);
});

test('says how many come for each that is answered, for as long as it is so', () => {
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

test('is crowded for as long as those that were sent away may take to come again', () => {
  const { estimator, second } = setUp();
  second(10, 0.5);
  expect(estimator.overloaded).toBe(false);
  second(10, 1, 1);
  for (let passed = 0; passed < 60; passed++) second(10, 0.5);
  expect(estimator.overloaded).toBe(true);
  second(10, 0.5);
  expect(estimator.overloaded).toBe(false);
});

test('is crowded for no more than half an hour in a row, and anew once it was calm', () => {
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
