import { expect, test } from 'vitest';
import { fleetOf, operate, untilConfirmed } from '../support/e2e/fleet-command.ts';
import { prepareStack } from '../support/e2e/workspace.ts';

test("exports a site's call-home nodes under their profile, without a retired one", async () => {
  const stack = await prepareStack({ nodes: 3 });
  await stack.startAll();
  await untilConfirmed(stack, 3);
  const [retired = '', ...names] = (await fleetOf(stack)).records.map(({ identity }) => identity);
  expect(await operate(stack, ['identity', 'retire', retired, '--yes'])).toMatchObject({ code: 0 });

  const targets = async () => JSON.parse((await operate(stack, ['fleet', '--format', 'prometheus'])).out);
  await expect
    .poll(targets)
    .toMatchObject(names.map((name) => ({ targets: [`${name}:9100`], labels: { slipway_profile: 'web' } })));
});
