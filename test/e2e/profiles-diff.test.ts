// Runs `slipway profiles diff` with the stored inputs of a real provisioner.

import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../client/index.ts';
import { operate, operatorEnvironment, untilConfirmed } from '../support/e2e/fleet-command.ts';
import { prepareStack } from '../support/e2e/workspace.ts';
import { oneProfile, writeProfiles } from '../support/profiles.ts';

test("uses the fleet's stored inputs, and the rows once the provisioner has stopped", async () => {
  const stack = await prepareStack({ nodes: 3 });
  await stack.startAll();
  await untilConfirmed(stack, 3);
  const client = connect({ env: operatorEnvironment(stack) });
  onTestFinished(() => client.close());
  const inputs = [];
  for await (const input of client.profileInputs()) inputs.push(input);
  const names = inputs.map(({ identity }) => identity);

  const version = (line: string) => {
    const profile = oneProfile(`files: [{ path: f, content: "{{ facts.fqdn }}\\n${line}\\n" }]`);
    return writeProfiles(`data: nodes.csv\n${profile}`, { 'nodes.csv': 'identity\nrow-1\n' });
  };
  const diff = (...flags: string[]) =>
    operate(stack, ['profiles', 'diff', version('a'), version('b'), '--json', ...flags]);
  expect(JSON.parse((await diff()).out)).toMatchObject({
    source: 'FLEET',
    changed: 3,
    groups: [{ nodes: names, files: [{ diff: `@@ -1,2 +1,2 @@\n ${names[0]}\n-a\n+b\n` }] }],
  });
  expect(JSON.parse((await diff('--match', names[1] ?? '')).out).groups).toMatchObject([
    { nodes: [names[1]] },
  ]);

  await stack.endAll();
  const { code, out, err } = await diff();
  expect([code, JSON.parse(out).source, err]).toEqual([0, 'ROWS', expect.stringContaining('cannot reach')]);
  expect((await diff('--state', 'confirmed')).code).toBe(4);
});
