import { writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { PlanNodesResponse } from '../../../shared/gen/slipway/provisioner/v1/plan.ts';
import { GetStatusResponse } from '../../../shared/gen/slipway/provisioner/v1/provisioner.ts';
import { answering, startFakeServices } from '../../../test/support/fakes/fake-provisioner.ts';
import { slipway, testFolder } from '../../../test/support/fakes/fake-terminal.ts';
import { readCheckout } from '../../site/checkout.ts';

const profiles = (text: string) =>
  `profiles: [{ name: web, match: { identity: "*" }, files: [{ path: /etc/a, content: ${text} }] }]`;
const note = /edited files.*\n"slipway apply --dry-run" shows them/;

/** Runs the command in a directory with these profiles, against a site whose revision has the text "one". */
async function plan(local: string | undefined, flags: readonly string[] = [], isPublishing = true) {
  const published = testFolder();
  writeFileSync(`${published}/profiles.yaml`, profiles('one'));
  const revision = `${(await readCheckout(published)).set.revision}-5ec2e7`;
  const status = GetStatusResponse.create({
    profiles: { revision, publication: isPublishing ? { publishedBy: 'ann' } : undefined },
  });
  const { address } = await startFakeServices({
    provisioner: { getStatus: answering(() => status).handler },
    plan: { planNodes: answering(() => PlanNodesResponse.create({ revision })).handler },
  });
  const before = process.cwd();
  process.chdir(testFolder());
  onTestFinished(() => process.chdir(before));
  if (local !== undefined) writeFileSync('profiles.yaml', local);
  return slipway(['plan', ...flags], { env: { SLIPWAY_TLS_MODE: 'insecure', SLIPWAY_PROVISIONER: address } });
}

test.each([
  ['edited', profiles('two')],
  ['invalid', 'profiles: ['],
])('says that it left out the %s local profiles', async (_, local) => {
  expect(await plan(local)).toMatchObject({ code: 0, out: expect.stringMatching(note), err: '' });
});

test('with --json, says so on standard error', async () => {
  const { code, out, err } = await plan(profiles('two'), ['--json']);
  expect({ code, err }).toEqual({ code: 0, err: expect.stringMatching(note) });
  expect(JSON.parse(out)).toHaveProperty('revision');
});

test.each([
  ['there is no checkout', undefined, true],
  ['the checkout is the current revision', profiles('one'), true],
  ['the site does not publish', profiles('two'), false],
])('says nothing if %s', async (_, local, isPublishing) => {
  const { code, out, err } = await plan(local, [], isPublishing);
  expect({ code, out, err }).toEqual({ code: 0, out: expect.not.stringContaining('edited files'), err: '' });
});
