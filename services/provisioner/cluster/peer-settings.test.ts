import { expect, it, vi } from 'vitest';
import { FakeClock } from '../../../test/support/fakes/fake-clock.ts';
import { PeerSettings, type SettingDigests } from './peer-settings.ts';

const ours = { publish: 'on', profiles: 'a-1', 'profiles/': 'a', 'profiles/db': '1' };
const otherFiles = { ...ours, profiles: 'b-1', 'profiles/': 'b' };

async function differences(isPublishing: boolean, theirs: SettingDigests, afterMs = 0) {
  const clock = new FakeClock();
  const member = { name: 'b', instance: 'b', state: 'ACTIVE', peerToken: '' };
  const onChange = vi.fn();
  const settings = new PeerSettings({
    membership: { view: { members: [member] }, self: { instance: 'a' }, onChange } as never,
    isPublishing,
    digest: async () => ours,
    fetch: async () => theirs,
    clock,
    log: { warn: () => {} } as never,
  });
  onChange.mock.calls[0]?.[0]();
  await new Promise(setImmediate);
  await clock.advance(afterMs);
  onChange.mock.calls[0]?.[0]();
  await new Promise(setImmediate);
  return settings.differences(member as never);
}

it('reports a member that has another published revision only after two minutes', async () => {
  expect(await differences(true, otherFiles, 119_000)).toEqual([]);
  expect(await differences(true, otherFiles, 120_000)).toEqual(['profiles']);
});

it('reports other files, other values of a secret, and a member that does not publish', async () => {
  expect(await differences(false, otherFiles)).toEqual(['profiles']);
  expect(await differences(true, { ...ours, profiles: 'a-2', 'profiles/db': '2' })).toEqual(['profiles']);
  expect(await differences(true, { ...otherFiles, publish: 'off' })).toEqual(['profiles', 'publish']);
});

it.for([
  [{ secret_file: 'false', hold: 'other' }, []],
  [{ secret_file: 'true' }, ['member b has pw in its secrets_dir; move it out first']],
  [{ secret_file: 'false', digest_key_file: 'other' }, ['members a and b differ in digest_key_file']],
  [{ secret_file: 'false', publish: 'off' }, ['members a and b differ in publish']],
  [undefined, ['member b does not answer']],
] as const)('describes why a member with %j could not use a stored secret', async ([theirs, obstacles]) => {
  const common = { publish: 'on', digest_key_file: 'key', hold: '1m' };
  const members = [{ name: 'b', instance: 'b', state: 'ACTIVE', peerToken: '' }];
  const settings = new PeerSettings({
    membership: { view: { members }, self: { name: 'a', instance: 'a' }, onChange: () => {} } as never,
    isPublishing: true,
    digest: async () => common,
    fetch: async () => (theirs ? { ...common, ...theirs } : Promise.reject(new Error('down'))),
    clock: new FakeClock(),
    log: { warn: () => {} } as never,
  });
  expect(await settings.describeSecretObstacles('pw')).toEqual(obstacles);
});
