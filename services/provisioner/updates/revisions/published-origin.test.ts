import { describe, expect, it, vi } from 'vitest';
import { systemClock } from '../../../../shared/async/clock.ts';
import { silentLogger } from '../../../../shared/telemetry/logger.ts';
import { FakeClock } from '../../../../test/support/fakes/fake-clock.ts';
import { oneProfile } from '../../../../test/support/profiles.ts';
import { SecretStore } from '../../content/profiles/secrets/secret-store.ts';
import { MemoryKeyedStore } from '../../state/store/local/memory-keyed-store.ts';
import { PublishedOrigin } from './published-origin.ts';
import { RevisionStore } from './revision-store.ts';

function open(clock = systemClock) {
  const keyed = new MemoryKeyedStore();
  const store = new RevisionStore(keyed);
  const site = { logId: 'log' };
  const log = { ...silentLogger(), warn: vi.fn() };
  const features = { jwt: true, ed25519: true, upgrades: false, nodeCa: true, sshCa: true };
  const origin = new PublishedOrigin({
    store,
    secrets: new SecretStore(keyed, undefined, () => site.logId),
    features,
    secretsDirectory: '/secrets',
    logId: () => site.logId,
    clock,
    log,
  });
  const publish = async (id: string, yaml = oneProfile(`refuse: ${id}`)) => {
    const bundle = { profilesFile: 'p.yaml', files: [{ path: 'p.yaml', content: Buffer.from(yaml) }] };
    await store.publish(
      await store.history(),
      bundle,
      { id, by: 'eve', at: 1, commit: '', isUndo: false },
      site.logId,
    );
  };
  const inUse = () => origin.current.set.whyNone ?? origin.current.set.profiles[0]?.settings.refuse;
  return { keyed, site, log, origin, publish, inUse };
}

describe('the published origin', () => {
  it("follows the current revision, with the provisioner's directory of secrets", async () => {
    const { origin, publish, inUse } = open(new FakeClock());
    await origin.poll();
    expect(inUse()).toBe('none has been published');
    await publish('a', `secrets_dir: /etc\n${oneProfile('refuse: a')}`);
    expect(await origin.hasChanged()).toBe(true);
    await origin.poll();
    expect([inUse(), origin.current.secretsDirectory, await origin.hasChanged()]).toEqual([
      'a',
      '/secrets',
      false,
    ]);
  });

  it('measures the current revision against the limits of a revision', async () => {
    const { origin, publish } = open();
    const yaml = oneProfile('refuse: a');
    await publish('a', yaml);
    await origin.poll();
    expect(origin.sizes).toMatchObject([
      { name: 'files in the published revision', used: 1 },
      { name: 'bytes in the published revision', used: `p.yaml${yaml}`.length, limit: 64 * 2 ** 20 },
    ]);
  });

  it('keeps its revision while the store fails, and then catches up', async () => {
    const { keyed, origin, log, publish, inUse } = open();
    await publish('a');
    await origin.poll();
    await publish('b');
    const get = keyed.get.bind(keyed);
    const failing = vi
      .spyOn(keyed, 'get')
      .mockImplementation((space, key) =>
        space === 'site' ? get(space, key) : Promise.reject(new Error('down')),
      );
    await origin.poll();
    await origin.poll();
    expect(inUse()).toBe('a');
    expect(log.warn.mock.calls).toEqual([
      [{ event: 'revision_unreadable' }, expect.stringContaining('down')],
    ]);
    failing.mockRestore();
    await origin.poll();
    expect(inUse()).toBe('b');
  });

  it('does not wait for a store that hangs when it is asked about changes', async () => {
    const { keyed, origin } = open();
    vi.spyOn(keyed, 'get').mockReturnValue(new Promise(() => {}));
    expect(await origin.hasChanged()).toBe(false);
  });

  it('has no revision, instead of an older one, if the current one does not load', async () => {
    const { origin, log, publish, inUse } = open();
    await publish('a');
    await origin.poll();
    await publish('b', 'profiles: [{ name: p, match: { identity: "*" }, key_of_a_later_release: x }]');
    await origin.poll();
    await origin.poll();
    expect(inUse()).toContain('revision b does not load');
    expect(log.warn.mock.calls).toEqual([
      [{ event: 'revision_unusable', revision: 'b' }, expect.any(String)],
    ]);
  });

  it('counts as restored from a new log until the next publication', async () => {
    const { origin, site, publish } = open();
    await publish('a');
    await origin.poll();
    expect(origin.publication.isRestored).toBe(false);
    site.logId = 'new log';
    expect(origin.publication.isRestored).toBe(true);
    await publish('b');
    await origin.poll();
    expect(origin.publication.isRestored).toBe(false);
  });
});
