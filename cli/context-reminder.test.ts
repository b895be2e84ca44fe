import { expect, test } from 'vitest';
import { contextReminder } from './context-reminder.ts';

const reminderFor = (args: string, usual = 'stage') =>
  contextReminder(args.split(' '), { SLIPWAY_CONTEXT: usual });

test.for(['why web-1 --context prod', '--context=prod status'])(
  '%s notes that its advice would go to another site',
  (args) => {
    expect(reminderFor(args)).toBe(
      'note: add --context prod to any suggested command, or it uses the context stage',
    );
  },
);

test('has no note if advice reaches the same site, or if the output is not for a person', () => {
  expect(reminderFor('why web-1')).toBeUndefined();
  expect(reminderFor('why web-1 --context prod', 'prod')).toBeUndefined();
  expect(reminderFor('why web-1 --context prod', '')).toBeUndefined();
  expect(reminderFor('why web-1 --context prod --json')).toBeUndefined();
  expect(reminderFor('__complete why --context prod')).toBeUndefined();
});
