import { describe, expect, it } from 'vitest';
import {
  type Interceptor,
  RolloutSite,
  refusal,
} from '../../../../test/support/harnesses/rollout-harness.ts';
import type { Rollout } from './rollout.ts';
import type { RolloutRequest } from './rollouts.ts';

/** Rolls over the nodes a to e two at a time. */
async function run(prepare: (site: RolloutSite) => unknown = () => {}, over: Partial<RolloutRequest> = {}) {
  const site = new RolloutSite();
  prepare(site);
  return site.end(await site.member().start('REPROVISION', over));
}

/** Refuses a node's requests until the time. */
function refuse(
  site: RolloutSite,
  identity: string,
  reason: string,
  untilMs = Number.POSITIVE_INFINITY,
): void {
  site.answers[identity] = () => (site.clock.monotonic() < untilMs ? refusal(reason) : undefined);
}

const helperExit = { state: 'FAILED', stateSince: 1, reason: 'HELPER_EXIT' } as const;

describe('the window', () => {
  it('takes the nodes in order, and no more at once than the batch size', async () => {
    expect(await run()).toMatchObject({ order: '+a+b-a-b+c+d-c-d+e-e', untouched: '', state: 'FINISHED' });
  });

  it('lets the open nodes finish when the failures reach the limit, and begins no other', async () => {
    const prepare = (site: RolloutSite) => {
      site.ends.a = helperExit;
      refuse(site, 'c', 'UNREACHABLE');
    };
    expect(await run(prepare)).toMatchObject({
      results: { a: 'FAILED HELPER_EXIT', b: 'SUCCEEDED' },
      untouched: 'cde',
      reason: 'MAX_FAILURES',
    });
    expect(await run(prepare, { maxFailures: 2 })).toMatchObject({
      results: { c: 'FAILED UNREACHABLE', d: 'SUCCEEDED' },
      untouched: 'e',
    });
  });

  it('skips a node that the operation does not apply to', async () => {
    const end = await run((site) => {
      refuse(site, 'a', 'PROVISIONING');
      site.change('b', { state: 'SHUT_DOWN' });
    });
    expect(end).toMatchObject({ results: { a: 'SKIPPED PROVISIONING', b: 'SKIPPED' }, state: 'FINISHED' });
  });

  it('fails a node that takes too long, and goes on with the others meanwhile', async () => {
    const end = await run((site) => Object.assign(site.ends, { b: 'NEVER' }));
    expect(end).toMatchObject({ results: { b: 'FAILED TIMEOUT' }, order: '+a+b-a+c-c+d-d+e-e' });
  });

  it('waits for a node that the provisioner has just configured, although it does not answer', async () => {
    const end = await run(
      (site) => {
        for (const identity of 'ab') site.change(identity, { state: 'FAILED' });
        refuse(site, 'b', 'UNREACHABLE');
        site.answers.a = (execute) => {
          execute();
          site.change('a', { state: 'AWAITING_CONFIRMATION' });
          return refusal('UNREACHABLE');
        };
      },
      { operation: 'PROVISION' },
    );
    expect(end.results).toEqual({ a: 'SUCCEEDED', b: 'FAILED UNREACHABLE' });
  });
});

describe.each(['RESTART', 'SHUTDOWN', 'REPROVISION', 'UPDATE'] as const)(
  '%s of nodes that check in',
  (operation) => {
    const roll = (prepare: (site: RolloutSite) => unknown, waitMs = 20_000) =>
      run(
        (site) => {
          for (const identity of 'abcde')
            site.change(identity, {
              address: '10.0.0.1:0',
              checkIn: { at: 0, trustedCas: [], caStatement: 0 },
            });
          prepare(site);
        },
        { operation, waitMs },
      );

    it('lets the others go first until a node has checked in, and marks it absent if it does not', async () => {
      const { results, order, state } = await roll((site) => {
        Object.assign(site.presence, { a: 'EXPECTED', b: 'EXPECTED' });
        site.clock.setTimer(15_000, () => delete site.presence.a);
      });
      expect([order.replaceAll(/-./g, ''), results.a, results.b, state]).toEqual([
        '+c+d+e+a',
        'SUCCEEDED',
        'UNFINISHED ABSENT',
        'FINISHED',
      ]);
    });

    it('does not spend the wait on an overdue node, also if it went away just before its request', async () => {
      const end = await roll((site) => {
        site.presence.a = 'OVERDUE';
        site.answers.b = () => {
          site.presence.b = 'OVERDUE';
          return refusal('UNREACHABLE');
        };
      }, 86_400_000);
      expect(end).toMatchObject({
        state: 'FINISHED',
        results: { a: 'UNFINISHED ABSENT', b: 'UNFINISHED ABSENT', e: 'SUCCEEDED' },
      });
    });

    it('fails a node that stays connected and never answers', async () => {
      const { results } = await roll((site) => {
        refuse(site, 'a', 'UNREACHABLE', 12_000);
        refuse(site, 'b', 'UNREACHABLE');
      });
      expect(results).toMatchObject({ a: 'SUCCEEDED', b: 'FAILED UNREACHABLE' });
    });
  },
);

describe('trouble in the provisioner', () => {
  it('sends no request while the provisioner cannot run nodes', async () => {
    const end = await run((site) =>
      Object.assign(site, { obstacle: { message: 'not ready', isBrief: true } }),
    );
    expect(end).toMatchObject({ order: '', untouched: 'abcde', reason: 'NOT_READY' });
  });

  it('waits while the provisioner is briefly not ready, and stops if its breaker opens', async () => {
    const end = await run((site) => {
      Object.assign(site.ends, { c: 'NEVER', d: 'NEVER' });
      const obstacles = [
        { message: 'not ready', isBrief: true },
        undefined,
        { message: 'breaker', isBrief: false },
      ];
      for (const [index, obstacle] of obstacles.entries())
        site.clock.setTimer(1_000 + index * 5_000, () => Object.assign(site, { obstacle }));
    });
    expect(end).toMatchObject({
      results: { b: 'SUCCEEDED', c: 'UNFINISHED', d: 'UNFINISHED' },
      untouched: 'e',
      reason: 'NOT_READY',
    });
  });

  it.each(['STOPPING', 'NO_OWNER', 'CALLS_LIMIT'])(
    'retries after %s, and leaves the node untouched if that lasts',
    async (reason) => {
      expect(await run((site) => refuse(site, 'a', reason, 12_000))).toMatchObject({
        state: 'FINISHED',
        results: { a: 'SUCCEEDED' },
      });
      expect(await run((site) => refuse(site, 'a', reason))).toMatchObject({ untouched: 'a', reason });
    },
  );

  it('begins no node while the stored records are not current, and stops if that lasts', async () => {
    const refuseFor = (ms: number) => (site: RolloutSite) => {
      site.recordsRefusal = refusal('NOT_READY');
      site.clock.setTimer(ms, () => {
        site.recordsRefusal = undefined;
      });
    };
    expect(await run(refuseFor(12_000))).toMatchObject({ state: 'FINISHED', untouched: '' });
    expect(await run(refuseFor(86_400_000))).toMatchObject({ untouched: 'abcde', reason: 'NOT_READY' });
  });

  it('repeats an unanswered request while the stored records are not current', async () => {
    const prepare = (site: RolloutSite) => {
      site.answers.e = () => {
        delete site.answers.e;
        site.recordsRefusal = refusal('NOT_READY');
        return refusal('OWNER_LOST');
      };
    };
    expect(await run(prepare)).toMatchObject({ state: 'FINISHED', results: { e: 'SUCCEEDED' } });
  });

  it.each([true, false])(
    'restarts a node once if its owner is lost (request executed: %s)',
    async (isExecuted) => {
      const prepare = (site: RolloutSite) => {
        site.workMs = 8_000;
        site.answers.a = (execute) => {
          delete site.answers.a;
          if (isExecuted) execute();
          return refusal('OWNER_LOST');
        };
      };
      const { order, results, state } = await run(prepare, { operation: 'RESTART' });
      expect([order.match(/\+a/g)?.length, results.a, state]).toEqual([1, 'SUCCEEDED', 'FINISHED']);
    },
  );

  it('continues if it cannot tell whether a node was shut down', async () => {
    const prepare = (site: RolloutSite) => {
      site.answers.a = () => refusal(site.clock.monotonic() === 0 ? 'OWNER_LOST' : 'UNREACHABLE');
    };
    const end = await run(prepare, { operation: 'SHUTDOWN' });
    expect(end).toMatchObject({ results: { a: 'UNFINISHED UNREACHABLE' }, state: 'FINISHED' });
  });
});

describe.each(['REPROVISION', 'RESTART', 'SHUTDOWN', 'UPDATE'] as const)('%s', (operation) => {
  const faults = ['a crash before', 'a crash after', 'an error before', 'an error after', 'a freeze before'];

  it.each(faults)('acts on each node once, despite %s any write or request', async (fault) => {
    for (let failing = 1; ; failing += 1) {
      const site = new RolloutSite('abc');
      site.workMs = 7_000;
      let left = Number.POSITIVE_INFINITY;
      const intercept: Interceptor = async (effect, isRequest) => {
        left -= 1;
        if (left > 0 || (left < 0 && !fault.includes('crash'))) return effect();
        if (left === 0 && fault.endsWith('after')) await effect();
        if (fault.includes('error')) throw new Error('the store failed');
        // The lease keeps a frozen member from sending, so only its writes are late.
        const resumes = fault.includes('freeze') && !isRequest;
        first.leave();
        await new Promise<void>((resolve) => resumes && site.clock.setTimer(15_000, resolve));
        return effect();
      };
      const first = site.member(intercept);
      site.member();
      const id = await first.start(operation);
      left = failing;
      const { state, finished, results } = await site.end(id);
      await site.clock.advance(20_000);
      expect({ failing, state, finished }).toEqual({ failing, state: 'FINISHED', finished: 'abc' });
      expect(Object.values(results)).toEqual(Array(3).fill('SUCCEEDED'));
      expect(site.effects.filter((effect) => effect.startsWith('+')).sort()).toEqual(['+a', '+b', '+c']);
      if (left > 0) return expect(failing).toBeGreaterThan(12);
    }
  });
});

describe('stop and resume', () => {
  it('lets another member stop a rollout, and resume it with the untouched nodes and a fresh failure count', async () => {
    const site = new RolloutSite('abcdefg');
    const [first, second] = [site.member(), site.member()];
    Object.assign(site.ends, { a: helperExit, e: helperExit });
    const id = await first.start('REPROVISION', { maxFailures: 2 });
    await site.clock.advance(3_000);
    await second.rollouts.stop(id, 'bob');
    expect(await site.end(id)).toMatchObject({
      results: { c: 'UNFINISHED' },
      untouched: 'efg',
      reason: 'OPERATOR',
    });
    await second.rollouts.resume(id, 'cat');
    expect(await site.end(id)).toMatchObject({
      state: 'FINISHED',
      finished: 'abcdefg',
      batches: 'ab cd ef gg',
    });
    await expect(first.rollouts.resume(id, 'ann')).rejects.toMatchObject({ reason: 'ROLLOUT_NOT_STOPPED' });
    expect(site.logged).toMatchObject([
      { event: 'rollout_started', by: 'ann' },
      { event: 'rollout_stopped', by: 'bob' },
      { event: 'rollout_ended', by: 'ann', state: 'STOPPED' },
      { event: 'rollout_resumed', by: 'cat' },
      { event: 'rollout_ended', by: 'cat', state: 'FINISHED' },
    ]);
  });

  it('resumes with a node that was refused during a pause', async () => {
    const site = new RolloutSite();
    const member = site.member();
    refuse(site, 'a', 'PAUSED', 1);
    const id = await member.start('REPROVISION');
    expect(await site.end(id)).toMatchObject({ untouched: 'acde', reason: 'PAUSED' });
    await member.rollouts.resume(id, 'ann');
    expect(await site.end(id)).toMatchObject({ finished: 'abcde', batches: 'ab ac de' });
  });
});

describe('two rollouts', () => {
  it('never act on one node at once, also on different members', async () => {
    const site = new RolloutSite();
    const ids = await Promise.all([
      site.member().start('RESTART'),
      site.member().start('UPDATE', { batchSize: 4 }),
    ]);
    for (const id of ids)
      expect(Object.values((await site.end(id)).results)).toEqual(Array(5).fill('SUCCEEDED'));
    for (const node of 'abcde')
      expect(site.effects.filter((effect) => effect.endsWith(node)).join('')).toBe(
        `+${node}-${node}`.repeat(2),
      );
  });

  it("wait for a stopped rollout's node until it has finished or that rollout's wait has ended", async () => {
    const site = new RolloutSite('ab');
    const member = site.member();
    site.ends.b = 'NEVER';
    const stopped = await member.start('RESTART');
    await site.clock.advance(100);
    await member.rollouts.stop(stopped, 'ann');
    await site.end(stopped);
    delete site.ends.b;
    expect(await site.end(await member.start('RESTART', { waitMs: 5_000 }))).toMatchObject({
      order: '+a+b-a+a-a',
      results: { a: 'SUCCEEDED', b: 'FAILED NODE_BUSY' },
    });
    expect((await site.end(await member.start('RESTART'))).results.b).toBe('SUCCEEDED');
  });
});

describe('an update', () => {
  const update = { operation: 'UPDATE', maxFailures: 5 } as const;

  it('takes single nodes until one has changed', async () => {
    const end = await run((site) => {
      site.ends.a = { state: 'UNCHANGED' };
      refuse(site, 'b', 'NOT_ENROLLED');
    }, update);
    expect(end).toMatchObject({
      batches: 'aa bb cc de',
      results: { a: 'SKIPPED UNCHANGED', b: 'SKIPPED NOT_ENROLLED' },
    });
  });

  it('withdraws the updates that still wait for their nodes when it is stopped', async () => {
    const site = new RolloutSite();
    site.ends.b = 'NEVER';
    const { start, rollouts } = site.member();
    const id = await start('UPDATE');
    await site.clock.advance(3_000);
    await rollouts.stop(id, 'bob');
    expect(await site.end(id)).toMatchObject({
      results: { a: 'SUCCEEDED', c: 'UNFINISHED' },
      untouched: 'bde',
    });
  });

  it('stops if its first node fails, whatever the failure limit', async () => {
    const end = await run(
      (site) => Object.assign(site.ends, { a: { state: 'FAILED', reason: 'ACTIVATION_FAILED' } }),
      update,
    );
    expect(end).toMatchObject({
      results: { a: 'FAILED ACTIVATION_FAILED' },
      untouched: 'bcde',
      reason: 'FIRST_NODE_FAILED',
    });
  });

  it("stops if a node's owner has other profiles, and counts that node as untouched", async () => {
    const end = await run(
      (site) => Object.assign(site.ends, { b: { state: 'FAILED', reason: 'PROFILES_CHANGED' } }),
      update,
    );
    expect(end).toMatchObject({ results: { c: 'SUCCEEDED' }, untouched: 'bde', reason: 'PROFILES_CHANGED' });
  });

  it('stops if the profiles change, and then neither resumes nor starts from an old plan', async () => {
    const site = new RolloutSite();
    const member = site.member();
    const id = await member.start('UPDATE');
    await site.clock.advance(100);
    site.revision = 'r2';
    const changed = { reason: 'PROFILES_CHANGED' };
    expect(await site.end(id)).toMatchObject({ ...changed, untouched: 'bcde' });
    await expect(member.rollouts.resume(id, 'ann')).rejects.toMatchObject(changed);
    await expect(member.start('UPDATE', { revision: 'r1' })).rejects.toMatchObject(changed);
  });
});

describe('storage', () => {
  it('stores a batch of 1,000 nodes with the longest names and messages, and returns each entry once', async () => {
    const names = Array.from({ length: 1_100 }, (_, index) => String(index).padStart(253, '0'));
    const site = new RolloutSite(names);
    for (const name of names)
      site.answers[name] = () => ({ reason: 'RPC_FAILED', message: '"'.repeat(5_000) });
    const id = await site.member().start('RESTART', { batchSize: 1_000, maxFailures: 2_000 });
    await site.end(id);
    const rollout = (await site.store.get(id)) as Rollout;
    const entries = [];
    for (let page = 0; page < 4; page += 1)
      entries.push(...(await site.store.entries(rollout, entries.length)));
    expect(entries.flatMap(({ node }) => node?.identity ?? [])).toEqual(names);
    expect(await site.keyed.count('rollout-claims')).toBe(0);
  });

  it('finds the fingerprint of a node on any page', async () => {
    const site = new RolloutSite([]);
    const identities = Array.from({ length: 2_001 }, (_, index) => `n${index}`);
    const id = await site
      .member()
      .start('UPDATE', { identities, fingerprints: identities.map((name) => `of ${name}`) });
    const rollout = (await site.store.get(id)) as Rollout;
    const found = await Promise.all(
      ['n0', 'n1999', 'n999', 'a', 'n5x'].map((name) => site.store.fingerprintOf(rollout, name)),
    );
    expect(found).toEqual(['of n0', 'of n1999', 'of n999', undefined, undefined]);
  });

  it('takes the parts of a selection at any member, and refuses one that does not follow the last', async () => {
    const site = new RolloutSite([]);
    const names = Array.from({ length: 1_001 }, (_, index) => `n${1_000 + index}`);
    const options = {
      operation: 'UPDATE',
      batchSize: 1,
      maxFailures: 1,
      waitMs: 1,
      force: false,
      revision: '',
    } as const;
    const send = (id: string, offset: number, identities = names.slice(offset, offset + 500)) =>
      site
        .member()
        .rollouts.upload(
          { ...options, id, offset, nodes: 1_001, identities, fingerprints: identities },
          'ann',
        );
    const mismatch = { reason: 'UPLOAD_MISMATCH' };
    const { id } = await send('', 0);
    await expect(send(id, 1_000)).rejects.toMatchObject(mismatch);
    await send(id, 500);
    await expect(send(id, 500)).rejects.toMatchObject(mismatch);
    await expect(send(id, 1_000, ['a'])).rejects.toMatchObject(mismatch);
    expect(await site.store.get(id)).toBeUndefined();
    expect(await site.store.fingerprintOf(await send(id, 1_000), 'n1700')).toBe('n1700');
    await expect(send(id, 1_000)).rejects.toMatchObject(mismatch);
    expect(site.events).toMatchObject([{ action: 'START', nodes: 1_001 }]);
  });

  it('runs at most 100 rollouts, and keeps the 100 that ended last', async () => {
    const site = new RolloutSite([]);
    const member = site.member();
    const start = () => member.start('RESTART', { identities: ['gone'] });
    const oldest = await start();
    await site.end(oldest);
    for (let index = 0; index < 100; index += 1) await site.end(await start());
    expect(await site.store.get(oldest)).toBeUndefined();
    expect([await site.keyed.count('rollouts'), await site.keyed.count('rollout-pages')]).toEqual([100, 100]);
    await member.rollouts.close();
    for (let index = 0; index < 100; index += 1) await start();
    await expect(start()).rejects.toMatchObject({ reason: 'ROLLOUTS_LIMIT' });
  });
});

it('emits an event for each command that changes a rollout', async () => {
  const site = new RolloutSite();
  const { rollouts, start } = site.member();
  const id = await start('RESTART');
  await rollouts.stop(id, 'bob');
  await site.end(id);
  await rollouts.stop(id, 'late');
  await rollouts.resume(id, 'eve');
  await site.end(id);
  expect(site.events).toMatchObject([
    { action: 'START', by: 'ann', rollout: id, operation: 'RESTART', nodes: 5 },
    { action: 'STOP', by: 'bob' },
    { action: 'RESUME', by: 'eve' },
  ]);
});
