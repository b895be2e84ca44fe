import { expect, test } from 'vitest';
import { regainConnection } from './regain-connection.ts';

const names = ['a', 'b', 'c'];
const suspects = names.map((name) => ({ name, paths: [], commands: {} }));

/** Follows the plan, and returns the suspects that run at its end. */
function runningAfter(isConnected: (running: Set<string>, hookCount: number) => boolean): string[] {
  const running = new Set(names);
  const plan = regainConnection(suspects);
  let hookCount = 0;
  for (let next = plan.next(); !next.done;) {
    const step = next.value;
    if (step.action === 'PROBE') {
      next = plan.next(isConnected(running, hookCount) ? 'SUCCEEDED' : 'FAILED');
      continue;
    }
    running[step.action === 'LOAD' ? 'add' : 'delete'](step.service.name);
    hookCount++;
    next = plan.next('SUCCEEDED');
  }
  return names.filter((name) => running.has(name));
}

test('an outage of any length leaves no service stopped', () => {
  for (let length = 0; length < 32; length++)
    expect(runningAfter((_, hookCount) => hookCount >= length)).toEqual(names);
});

test('a site that answers only once leaves no service stopped', () => {
  for (let moment = 0; moment < 32; moment++)
    expect(runningAfter((_, hookCount) => hookCount === moment)).toEqual(names);
});

const roles = ['harmless', 'blocker', 'tunnel'];

test.each(roles.flatMap((a) => roles.flatMap((b) => roles.map((c) => [a, b, c]))))(
  'only the blockers stay stopped: %s, %s, %s',
  (...each) => {
    const withRole = (role: string) => names.filter((_, index) => each[index] === role);
    const running = runningAfter(
      (now) =>
        !withRole('blocker').some((name) => now.has(name)) &&
        withRole('tunnel').every((name) => now.has(name)),
    );
    expect(running).toEqual(names.filter((name) => !withRole('blocker').includes(name)));
  },
);
