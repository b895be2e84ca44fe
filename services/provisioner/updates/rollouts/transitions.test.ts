import { expect, test } from 'vitest';
import { failed } from './operations.ts';
import type { Rollout } from './rollout.ts';
import { maxMessageBytes, withLateFailure } from './transitions.ts';

function stored(message: string) {
  const rollout = { counts: { SUCCEEDED: 2, FAILED: 0 }, failures: 0, maxFailures: 9, recent: [] };
  return withLateFailure(rollout as unknown as Rollout, 'n1', failed('ACTIVATION_FAILED', message)).recent[0]
    ?.node;
}

test("stores a failure's first line as its message, and the other lines as escaped output", () => {
  expect(stored('exit 1\r\n\tbad port\n\u001b[2J\n')).toMatchObject({
    message: 'exit 1',
    output: ' bad port\n\\u{1b}[2J',
  });
  expect(stored('exit 1')?.output).toBeUndefined();
});

test.each(['é', '\u001b'])(
  'keeps the end of long output with %j within the limit of a result',
  (character) => {
    const { message = '', output = '' } = stored(`exit 1\n${character.repeat(2_000)}\nbad port`) ?? {};
    expect([message, output.slice(-8)]).toEqual(['exit 1', 'bad port']);
    expect(Buffer.byteLength(message + output)).toBeLessThanOrEqual(maxMessageBytes);
  },
);
