import { expect, test } from 'vitest';
import { contextReminder } from './context-reminder.js';
import type { Terminal } from './terminal.js';

function warningAfter(args: string, text: string, usual = 'stage'): string {
  let err = '';
  const terminal = { env: { SLIPWAY_CONTEXT: usual }, out: () => {}, err: (each: string) => (err += each) };
  const reminder = contextReminder(args.split(' '), terminal as unknown as Terminal);
  reminder?.terminal.out(text);
  reminder?.finish();
  return err;
}

const advice = 'To use the name again, run "slipway identity forget web-1".\n';

test.for([
  ['why web-1 --context prod', advice],
  ['--context=prod status', 'Then run:\n  slipway update web-1\n'],
  ['operator list --context prod', '  To revoke: slipway token revoke 0294\n'],
] as const)('%s warns that its advice would go to another site', ([args, text]) => {
  expect(warningAfter(args, text)).toBe(
    'warning: add --context prod to the commands above, or they use the context stage\n',
  );
});

test('does not warn if the advice reaches the same site, or if there is none', () => {
  expect(warningAfter('why web-1', advice)).toBe('');
  expect(warningAfter('why web-1 --context prod', advice, 'prod')).toBe('');
  expect(warningAfter('why web-1 --context prod', advice, '')).toBe('');
  expect(warningAfter('why web-1 --context prod --json', advice)).toBe('');
  expect(warningAfter('plan --context prod', 'Run "slipway update --all --context prod".')).toBe('');
  expect(warningAfter('status --context prod', 'slipway: the call has failed')).toBe('');
});
