// Tests for every command that nothing is agreed without a terminal or --yes.

import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Transport } from '../client/transport.ts';
import { PlanResult } from '../shared/gen/slipway/provisioner/v1/plan.ts';
import { allLeafCommands, fullNameOf } from '../test/support/command-definitions.ts';
import { type SlipwayOptions, slipway, testFolder } from '../test/support/fakes/fake-terminal.ts';
import { saveRotation } from './site/ca/rotation.ts';
import { createRotation } from './site/ca/rotation-files.ts';

interface Scenario {
  /** The arguments after the command's name. The command runs with a new `folder`. */
  readonly args: (folder: string) => readonly string[] | Promise<readonly string[]>;
  /** The provisioner's responses that lead to the question, by the name of the RPC. */
  readonly responses?: Readonly<Record<string, object>>;
}

const contracts = globSync(join(import.meta.dirname, '../shared/gen/slipway/provisioner/v1/*.ts'));
const messages: Readonly<Record<string, { create(fields: object): unknown }>> = Object.assign(
  {},
  ...(await Promise.all(contracts.map((path) => import(path)))),
);

const connection = ['--insecure', '--provisioner', '127.0.0.1:1'];
const hash = 'ab'.repeat(32);
const plan = {
  updatesEnabled: true,
  nodes: [{ identity: 'n1', result: PlanResult.CHANGED, selected: true }],
};
const records = [{ identity: 'n1', findings: [{ code: 'FROZEN' }] }];

function remote(args: readonly string[], responses: Scenario['responses'] = {}): Scenario {
  return { args: () => [...args, ...connection], responses };
}

const rollout = remote(['--all'], { ListNodeRecords: { records }, PlanNodes: plan });
const opening = (nodeKeys: object) =>
  remote([], { GetStatus: { nodeKeys: { enrolmentClosed: true, ...nodeKeys } } });

async function trialSite(folder: string): Promise<string> {
  const site = join(folder, 'site');
  expect(await slipway(['init', site, '--host', '127.0.0.1'])).toMatchObject({ code: 0 });
  return site;
}

/** Each way in which a command can come to a question. */
const scenarios: Readonly<Record<string, readonly Scenario[]>> = {
  apply: [
    {
      args: (folder) => {
        writeFileSync(
          join(folder, 'profiles.yaml'),
          'profiles: [{ name: web, match: { identity: "*" }, defer: x }]',
        );
        return [folder, ...connection];
      },
      responses: { ProposeRevision: { id: 'new' }, PlanChange: { matching: 1, plan } },
    },
  ],
  'ca rotate': [
    {
      args: async (folder) => {
        const site = await trialSite(folder);
        const rotation = await createRotation(site, ['ssh'], undefined, new Date());
        await saveRotation({ ...rotation, step: 'switch', written: true });
        return ['--site', site, ...connection];
      },
    },
  ],
  'identity approve': [
    remote(['--all'], { ListPendingMachines: { machines: [{ refusal: { identity: 'n1' } }] } }),
  ],
  'identity open': [
    opening({ storeIsNew: true }),
    opening({ storeIsNew: true, storeIsLost: true }),
    opening({}),
  ],
  'identity retire': [remote(['--token', hash], { ListIdentities: { bindings: [{ identity: 'n1' }] } })],
  init: [
    { args: async (folder) => [await trialSite(folder), '--host', '127.0.0.1', '--force', '--production'] },
  ],
  'operator revoke': [
    remote(['eve'], { ListOperators: { certificates: [{ name: 'eve', role: 'admin', keyHash: hash }] } }),
    remote([hash]),
  ],
  provision: [rollout],
  reprovision: [rollout, remote(['n1'], { ListNodeRecords: { records } })],
  restart: [rollout],
  shutdown: [rollout],
  update: [rollout],
};

/** Runs a command against a fake provisioner. Returns its result, and whether it has changed a file or sent a change. */
async function run(
  argv: readonly string[],
  { responses = {} }: Scenario,
  folder: string,
  options: SlipwayOptions,
) {
  let hasSent = false;
  const spy = vi.spyOn(Transport.prototype, 'call').mockImplementation(async (method) => {
    const name = method.path.slice(method.path.lastIndexOf('/') + 1);
    if (/^(?:Get|List|Plan|Propose)/.test(name))
      return messages[`${name}Response`]?.create({ appliedFilters: ['identities'], ...responses[name] });
    hasSent = true;
    throw new Error('the command has sent a change');
  });
  onTestFinished(() => spy.mockRestore());
  const before = filesIn(folder);
  const result = await slipway(argv, options).catch((error: unknown) => {
    if (!hasSent) throw error;
    return undefined;
  });
  return { ...result, hasChanged: hasSent || filesIn(folder) !== before };
}

function filesIn(folder: string): string {
  const paths = globSync(join(folder, '**')).filter((path) => statSync(path).isFile());
  return JSON.stringify(paths.toSorted().map((path) => [path, readFileSync(path, 'utf8')]));
}

const cases = Object.entries(scenarios).flatMap(([name, list]) =>
  list.map((scenario, index) => ({ name, index, scenario })),
);

test.each(cases)('$name ($index) changes nothing without a terminal or --yes', async ({ name, scenario }) => {
  const folder = testFolder();
  const argv = [...name.split(' '), ...(await scenario.args(folder))];
  const refused = { code: 2, err: expect.stringContaining('pass --yes to'), hasChanged: false };
  expect(await run(argv, scenario, folder, { input: 'y\n' })).toMatchObject(refused);
  const answer = vi.fn(async () => 'n');
  expect(await run([...argv, '--yes'], scenario, folder, { answer })).toMatchObject({ hasChanged: true });
  expect(answer).not.toHaveBeenCalled();
});

test('opening an open store needs no agreement, and sends nothing that could open a closed one', async () => {
  const scenario = opening({ enrolmentClosed: false });
  const result = await run(['identity', 'open', ...connection], scenario, testFolder(), {});
  expect(result).toMatchObject({ code: 0, hasChanged: false });
});

test('every command with --yes has a scenario', async () => {
  const asking = (await allLeafCommands()).filter(({ options }) =>
    options.some(({ long }) => long === '--yes'),
  );
  expect(asking.map(fullNameOf).toSorted()).toEqual(Object.keys(scenarios).toSorted());
});

const sources = globSync('**/*.ts', { cwd: import.meta.dirname, exclude: ['**/*.test.ts'] })
  .toSorted()
  .map((path) => ({ path, text: readFileSync(join(import.meta.dirname, path), 'utf8') }));

// Before you add a file to the first list, add a scenario for its question.
test.each([
  {
    use: /\bconfirm\(/,
    files: [
      'commands/apply/approval.ts',
      'commands/ca/rotate.ts',
      'commands/control/hosts.ts',
      'commands/identity/approve.ts',
      'commands/identity/change.ts',
      'commands/identity/open.ts',
      'commands/init/unlimited-token.ts',
      'commands/operator/revoke.ts',
      'confirm.ts',
      'rollout/start.ts',
    ],
  },
  {
    use: /\bconsentSource\b/,
    files: [
      'commands/apply/approval.ts',
      'commands/apply/commit-order.ts',
      'commands/control/hosts.ts',
      'confirm.ts',
      'rollout/start.ts',
    ],
  },
  { use: /node:(?:tty|readline)|stdin\.isTTY|\/ask\.ts/, files: ['ask.ts', 'main.ts'] },
  { use: /\.askHidden\b/, files: ['commands/secret/commands.ts', 'main.ts'] },
  { use: /\.yes\b|\byes\?:|['"](?:--yes|-y)['"]/, files: [] },
])('only the reviewed files use $use', ({ use, files }) => {
  expect(sources.filter(({ text }) => use.test(text)).map(({ path }) => path)).toEqual(files);
});
