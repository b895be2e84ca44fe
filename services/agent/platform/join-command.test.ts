import { expect, test } from 'vitest';
import { runJoinCommand } from './join-command.ts';

const jwt = `eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiJpLTEifQ.${'s'.repeat(86)}`;

function run(command: string, timeoutMs = 60_000) {
  return runJoinCommand(
    { command, env: { ...process.env, JWT: jwt }, timeoutMs },
    'audience',
    new AbortController().signal,
  );
}

test('passes the audience, and ignores white space and warnings', async () => {
  const output = await run(String.raw`echo deprecated >&2; printf ' a.%s.c\r\n' "$SLIPWAY_JOIN_AUDIENCE"`);
  expect(output.reveal()).toBe('a.audience.c');
});

test.each([
  ['echo $JWT; echo first >&2; echo "denied: $JWT" >&2; exit 7', 'exited with 7: denied: [redacted]'],
  ['echo $JWT >&2', 'printed nothing: [redacted]'],
  ['echo "token: $JWT"', 'printed something other than a single JWT'],
  ['head -c 1000000 /dev/zero', 'printed more than the limit of 16384 bytes'],
])('reports the failure of %s without the JWT', async (command, problem) => {
  await expect(run(command)).rejects.toHaveProperty('message', `join_command ${problem}`);
});

test('ends a command that hangs', async () => {
  await expect(run('sleep 600 | cat', 100)).rejects.toThrow('timed out after 100ms');
});
