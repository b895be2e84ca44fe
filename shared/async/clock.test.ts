import { expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from './clock.ts';

it('honours and cancels delays above the setTimeout limit', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const dayMs = 86_400_000;
  const fired: string[] = [];
  systemClock.setTimer(60 * dayMs, () => fired.push('kept'));
  const cancelled = systemClock.setTimer(60 * dayMs, () => fired.push('cancelled'));
  vi.advanceTimersByTime(60 * dayMs - 1);
  expect(fired).toEqual([]);
  cancelled.cancel();
  vi.advanceTimersByTime(1);
  expect(fired).toEqual(['kept']);
});
